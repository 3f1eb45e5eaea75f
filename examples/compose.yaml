# One broker with the queues of quickstart.yaml. docs/running.md#containers explains it.
#
#   docker compose -f examples/compose.yaml up --wait
#   docker compose -f examples/compose.yaml logs        # has the link to the console
#
# Give your own services AWS_ENDPOINT_URL_SQS=http://cmq:9324 and `depends_on: {cmq: {condition: service_healthy}}`.
name: cmq
services:
  cmq:
    image: cmq-broker:0.6.0
    build:
      context: ..
      target: broker
    environment:
      CMQ_MANIFESTS: /etc/cmq/queues.yaml
      # Calls need no key, so only this machine and the services of this file may connect.
      CMQ_ALLOW_ANONYMOUS: client
    ports:
      - 127.0.0.1:9324:9324
      - 127.0.0.1:9327:9327
    volumes:
      - data:/data
      - ./quickstart.yaml:/etc/cmq/queues.yaml:ro
    restart: unless-stopped
    stop_grace_period: 50s
volumes:
  data:
