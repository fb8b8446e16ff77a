# The shop's services, on the packages of the server's image. The context is examples/shop.
ARG BASE
ARG SETTEE

FROM $SETTEE AS settee

FROM $BASE
COPY --from=settee /opt/settee /opt/settee
COPY src /opt/settee/examples/shop/src
WORKDIR /opt/settee/examples/shop/src/services
USER 10001:10001
ENTRYPOINT ["node"]
