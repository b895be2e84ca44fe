#!/usr/bin/env ruby
# Configures a node by its facts: nodes of a role share a collective, and retired machines are shut down.

require "json"

def parse_input
  request = JSON.parse(STDIN.read)
  # The inventory is a JSON string, so it needs a second decode.
  request["inventory"] = JSON.parse(request["inventory"])
  request
end

def decide(request)
  facts = request["inventory"]["facts"]

  return { "shutdown" => true, "msg" => "this machine is retired" } if facts["retired"]

  if facts["role"] == "unassigned"
    return { "defer" => true, "msg" => "waiting for a role", "retry_after" => "10m" }
  end

  {
    "configuration" => {
      # Without this setting, the node can restart into provisioning mode.
      "plugin.choria.server.provision" => "false",
      "identity" => request["identity"],
      "collectives" => ["mcollective", facts["role"]].compact.join(","),
      # All values must be strings, including numbers.
      "registerinterval" => 300.to_s
    }
  }
end

puts decide(parse_input).to_json
