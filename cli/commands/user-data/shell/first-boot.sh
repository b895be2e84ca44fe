# shellcheck shell=sh
# Joins a new machine, on which nothing is in service yet, and nobody is reading the output.

quiet=false
# The network can be late and a mirror can be unfinished, so every failure of a package source is retried.
late_source='Failed to (fetch|download)|Error downloading|Curl error|Status code:|Release file|Clearsigned'
# A new package may upgrade or replace those of the image.
check_plan() { :; }

# SSH keys come first, so that an operator can log in after a failure. The agent's package is verified before anything else
# changes, and the agent starts after everything else is in place.
authorize_keys
if $has_agent || [ -n "$packages" ]; then find_manager; fi
if $has_agent; then get_agent; fi
[ -z "$packages" ] || install_packages
write_files
if $has_agent; then install_agent; fi
enable_agent
