spring:
  application:
    name: order
  config:
    import: nacos:order.yaml
  cloud:
    nacos:
      server-addr: settee.example:8848
  datasource:
    url: jdbc:postgresql://db.example:5432/orders

seata:
  tx-service-group: shop
  registry:
    type: nacos
    nacos:
      server-addr: ${spring.cloud.nacos.server-addr}
      group: SEATA_GROUP
  config:
    type: nacos
    nacos:
      server-addr: ${spring.cloud.nacos.server-addr}
      group: SEATA_GROUP
      data-id: seata.properties

rocketmq:
  name-server: settee.example:9876
  producer:
    group: order
