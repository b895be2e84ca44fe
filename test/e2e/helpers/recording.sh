#!/bin/sh
# Records its input, and the command lines and environments of itself and its parent, in FOLDER/records. Replies from
# FOLDER/answers, by the first label of the identity: LABEL.out is standard output, LABEL.err is standard error, and
# LABEL.sh is sourced last and may exit. FOLDER is the first argument.
record=$1/records/$$
cat "/proc/$$/cmdline" "/proc/$$/environ" "/proc/$PPID/cmdline" "/proc/$PPID/environ" >"$record.process"
cat >"$record.input"
label=$(sed 's/^{"identity":"\([^".]*\).*/\1/' "$record.input")
answer=$1/answers/$label
[ -e "$answer.out" ] || answer=$1/answers/default
[ -e "$answer.err" ] && cat "$answer.err" >&2
cat "$answer.out"
[ -e "$answer.sh" ] && . "$answer.sh"
exit 0
