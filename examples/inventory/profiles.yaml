profiles:
  - name: web
    match: { identity: "web-*" }
    certificate: { directory: /etc/nginx/tls }
    files: [{ path: /etc/nginx/conf.d/site.conf, content: "server_name {{ identity }};\n" }]
    services:
      nginx: { paths: [/etc/nginx], activate: systemctl reload-or-restart nginx }
  - name: db
    match: { identity: "db-*" }
    ssh_host_certificate: true
    files: [{ path: /etc/motd, content: "{{ identity }} is a database server.\n" }]
