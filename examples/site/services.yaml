# Settings for the agent. They suit all roles, because a service's hooks run only if one of its files changes.
services:
  ssh:
    paths: [/etc/ssh]
    activate: systemctl reset-failed ssh; mkdir -p /run/sshd && sshd -t && systemctl restart ssh
  haproxy:
    paths: [/etc/haproxy]
    # A reload exits with 0 even if HAProxy rejects it, so wait for a new worker.
    activate: |
      set -e
      haproxy -c -f /etc/haproxy/haproxy.cfg
      old=$(pgrep -nx haproxy || true)
      systemctl reset-failed haproxy || true
      systemctl reload-or-restart haproxy
      for second in $(seq 10); do sleep 1; pgrep -nx haproxy | grep -qvx "$old" && exit 0; done
      journalctl --unit haproxy --since -1min --output cat | grep -F '[ALERT]' | tail -n 3; exit 1
  nginx:
    paths: [/etc/nginx]
    # A reload exits with 0 even if nginx rejects it, so wait for a new worker.
    activate: |
      set -e
      nginx -t
      old=$(pgrep -nfx 'nginx: worker process' || true)
      systemctl reset-failed nginx || true
      systemctl reload-or-restart nginx
      for second in $(seq 10); do sleep 1; pgrep -nfx 'nginx: worker process' | grep -qvx "$old" && exit 0; done
      tail -n 3 /var/log/nginx/error.log; exit 1
  app:
    paths: [/etc/app]
  postgresql-settings:
    paths: [/etc/postgresql/15/main]
    activate: systemctl reset-failed postgresql@15-main; systemctl restart postgresql@15-main
  # A new certificate or password needs no restart.
  postgresql:
    paths: [/etc/postgresql/site]
    # A reload exits with 0 even if PostgreSQL rejects the certificate or key, so check the key and compare the served certificate.
    activate: |
      set -e
      [ -e /etc/postgresql/site/app.sql ] || exit 0    # a rollback has removed the files
      [ "$(stat -c %U:%a /etc/postgresql/site/server.key)" = postgres:600 ] || { echo 'Only postgres may own and read server.key.'; exit 1; }
      sql() { runuser -u postgres -- psql -At -v ON_ERROR_STOP=1 "$@"; }
      systemctl reset-failed postgresql@15-main || true
      systemctl reload-or-restart postgresql@15-main
      sql < /etc/postgresql/site/app.sql
      address=$(sql -c 'SHOW listen_addresses'):$(sql -c 'SHOW port')
      served=$(openssl s_client -starttls postgres -connect "$address" | openssl x509)
      [ "$served" = "$(openssl x509 -in /etc/postgresql/site/server.crt)" ] || { echo 'PostgreSQL kept its old certificate.'; exit 1; }
