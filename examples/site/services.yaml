# Settings for the agent. They suit all roles, because a service's hooks run only if one of its files changes.
services:
  ssh:
    paths: [/etc/ssh]
    activate: systemctl reload-or-restart ssh
  haproxy:
    paths: [/etc/haproxy]
    activate: haproxy -c -f /etc/haproxy/haproxy.cfg && systemctl reload-or-restart haproxy
  nginx:
    paths: [/etc/nginx]
    activate: systemctl reload-or-restart nginx
  app:
    paths: [/etc/app]
  postgresql-settings:
    paths: [/etc/postgresql/15/main]
    activate: systemctl restart postgresql@15-main
  # A new certificate or password needs no restart.
  postgresql:
    paths: [/etc/postgresql/site]
    activate: systemctl reload postgresql@15-main && runuser -u postgres -- psql -v ON_ERROR_STOP=1 < /etc/postgresql/site/app.sql
