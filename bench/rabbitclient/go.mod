module github.com/tidemark-io/tidemark/bench/rabbitclient

go 1.27.0

require (
	github.com/rabbitmq/amqp091-go v1.16.0
	github.com/tidemark-io/tidemark v0.0.0
)

replace github.com/tidemark-io/tidemark => ../..
