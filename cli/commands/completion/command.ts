// The `slipway completion` command. Its scripts get their candidates from `slipway __complete WORD...`, so they
// stay valid after an upgrade.

import type { Command } from 'commander';
import type { Terminal } from '../../terminal.ts';

const scripts: Readonly<Record<string, string>> = {
  bash: `_slipway() {
  local candidate words=()
  # Bash splits words at "=" and ":", so split the line again at spaces only.
  read -ra words <<<"\${COMP_LINE:0:COMP_POINT}"
  [[ \${COMP_LINE:COMP_POINT-1:1} == ' ' ]] && words+=('')
  COMPREPLY=()
  while IFS=$'\\t' read -r candidate _; do
    COMPREPLY+=("\${candidate#--*=}")
  done < <(slipway __complete "\${words[@]:1}" 2>/dev/null)
}
complete -o default -F _slipway slipway
`,
  zsh: `#compdef slipway
_slipway() {
  local -a candidates
  candidates=(\${(f)"$(slipway __complete "\${(@)words[2,CURRENT]}" 2>/dev/null)"})
  if (( $#candidates )); then
    candidates=("\${(@)candidates/$'\\t'/:}")
    _describe slipway candidates
  else
    compset -P '--*='
    _files
  fi
}
if [[ $funcstack[1] == _slipway ]]; then
  _slipway "$@"
else
  (( $+functions[compdef] )) || { autoload -Uz compinit && compinit; }
  compdef _slipway slipway
fi
`,
  fish: `function __slipway_complete
    set -l words (commandline -opc)
    set -e words[1]
    set -l word (commandline -ct)
    set -l candidates (slipway __complete $words "$word" 2>/dev/null)
    if set -q candidates[1]
        printf '%s\\n' $candidates
    else
        set -l flag (string match -r -- '^--[^=]*=' "$word")
        set -l paths (__fish_complete_path (string replace -r -- '^--[^=]*=' '' "$word"))
        printf '%s\\n' "$flag"$paths
    end
end
complete -c slipway -f -a '(__slipway_complete)'
`,
};

const help = `
To enable completion, add the line for your shell to its startup file:

  source <(slipway completion bash)    # ~/.bashrc
  source <(slipway completion zsh)     # ~/.zshrc
  slipway completion fish | source     # ~/.config/fish/config.fish`;

export function defineCompletion(command: Command, terminal: Terminal): void {
  command.registeredArguments[0]?.choices(Object.keys(scripts));
  command.addHelpText('after', help).action((shell: string) => terminal.out(scripts[shell] ?? ''));
}
