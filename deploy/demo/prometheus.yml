# Prometheus for the demo's three sites; README.md says how to start it.
global:
  scrape_interval: 2s
  evaluation_interval: 2s

rule_files:
  - ../prometheus/alerts.yml

scrape_configs:
  - job_name: tandem-node
    static_configs:
      - targets: ["127.0.1.1:9470", "127.0.2.1:9470", "127.0.3.1:9470"]

  - job_name: tandem-relay
    static_configs:
      - targets: ["127.0.1.1:9471", "127.0.2.1:9471", "127.0.3.1:9471"]
