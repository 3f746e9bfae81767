# The Prometheus that scrapes Tandem. Not needed if Grafana knows it already.
apiVersion: 1
datasources:
  - name: Prometheus
    type: prometheus
    access: proxy
    url: http://localhost:9090
    jsonData:
      # As scrape_interval in prometheus.yml: the windows of rates follow it.
      timeInterval: 15s
