# Lets Grafana load the dashboards from the folder that they were copied to.
apiVersion: 1
providers:
  - name: tandem
    folder: Tandem
    type: file
    options:
      path: /var/lib/grafana/dashboards/tandem
