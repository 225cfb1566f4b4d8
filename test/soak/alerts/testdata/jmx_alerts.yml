# Alerts as a team has them for Kafka's brokers. They know only the names of the JMX exporter.
groups:
  - name: for-kafka
    rules:
      - {alert: Replicas, expr: kafka_server_replicamanager_underreplicatedpartitions >= 1, for: 1m}
      - {alert: MinISROfBroker, expr: kafka_server_replicamanager_underminisrpartitioncount >= 1, for: 1m}
      - {alert: MinISROfPartition, expr: kafka_cluster_partition_underminisr == 1, for: 1m}
      - {alert: Directory, expr: kafka_log_logmanager_offlinelogdirectorycount >= 1, for: 1m}
      - {alert: Leaderless, expr: max by (site) (kafka_controller_kafkacontroller_offlinepartitionscount) >= 1, for: 1m}
      - {alert: Controller, expr: abs(sum by (site) (kafka_controller_kafkacontroller_activecontrollercount) - 1) > 0, for: 1m}
      - {alert: UncleanEver, expr: kafka_controller_controllerstats_uncleanleaderelectionspersec >= 1}
      - {alert: UncleanLately, expr: "increase(kafka_controller_controllerstats_uncleanleaderelections_total[3m]) > 0"}
