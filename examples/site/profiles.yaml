data: nodes.csv
columns: { cores: number, drained: boolean }
secrets_dir: secrets

parts:
  base:
    vars: { web_port: 8443, db_port: 5432 }
    ssh_host_certificate: { directory: /etc/ssh, names: "{{ data.address }}" }
    files:
      - path: /etc/ssh/sshd_config.d/certificate.conf
        content: "HostCertificate /etc/ssh/ssh_host_ed25519_key-cert.pub\n"
  db-client:
    secrets: [db_password]
    files:
      - { path: /etc/app/pg_service.conf, template: templates/pg_service.conf, owner: www-data }

profiles:
  - name: balancer
    match: { data: { role: balancer } }
    include: [base]
    vars: { port: 443 }
    secrets: [stats_password]
    certificates:
      - { bundle: /etc/haproxy/site.pem, names: [www.example.net], key_type: rsa, usage: server }
      - bundle: /etc/haproxy/client.pem
        ca_file: /etc/haproxy/ca.pem
        names: [balancer.example.net]
        usage: client
    files:
      - { path: /etc/haproxy/haproxy.cfg, template: templates/haproxy.cfg }

  - name: web
    match: { data: { role: web } }
    include: [base, db-client]
    certificate: { directory: /etc/nginx/tls, usage: server }
    files:
      - { path: /etc/nginx/conf.d/site.conf, template: templates/nginx.conf }

  - name: db
    match: { data: { role: db } }
    include: [base]
    secrets: [db_password]
    certificates:
      - directory: /etc/postgresql/site
        cert_file: server.crt
        key_file: server.key
        owner: postgres
        usage: server
    files:
      - { path: /etc/postgresql/15/main/conf.d/site.conf, template: templates/postgresql.conf }
      - { path: /etc/postgresql/15/main/pg_hba.conf, source: templates/pg_hba.conf }
      - { path: /etc/postgresql/site/app.sql, template: templates/app.sql }

  - { name: others, match: { identity: "*" }, refuse: not in nodes.csv }
