services:
  web_app:
    build: .
    command: serve --title "a 'b' \"c\"" '' $$(id)
    environment: {DEBUG: no, VERSION: 1.10, MODE: "${UNSET:-${SET}}", SET: , UNSET: }
    ports: ["8080-8081:80-81", "127.0.0.1:9000:9000/udp", {target: 443, published: 8443}]
    volumes: ["./src:/src", "/cache", "/var/log:/logs:ro", "${UNSET}/x:/x"]
    depends_on: {migrate: {condition: service_completed_successfully}}
    links: ["db:database"]
    extra_hosts: ["old:192.0.2.1", "host:host-gateway"]
    configs: [{source: site, target: /etc/site.conf}]
    deploy:
      replicas: 2
      resources: {limits: {cpus: "0.5", memory: 1.5G}, reservations: {memory: 64m}}
      placement: {constraints: [node.labels.disk == ssd]}
    logging: {driver: syslog}
  db:
    image: db:1
    restart: always
    user: "999:999"
    cap_drop: [ALL]
    shm_size: 64mb
    labels: [team=data]
    secrets: [password]
    volumes: [{type: volume, source: data, target: /data}]
    healthcheck: {test: [CMD-SHELL, db ping], interval: 1m30s, retries: 5}
  migrate: {image: "db:1", entrypoint: "", command: [migrate], restart: "on-failure:3", profiles: [setup]}
volumes: {data: }
secrets: {password: {environment: SET}}
configs: {site: {content: "listen 80\n"}}
