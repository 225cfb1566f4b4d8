// Command start starts the image with the module for Go, and runs a client with its address. scripts/images.sh runs it.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/exec"

	"github.com/testcontainers/testcontainers-go/modules/kafka"
)

func main() {
	ctx := context.Background()
	container, err := kafka.Run(ctx, "tidemark-compat")
	if err != nil {
		log.Fatal(err)
	}
	brokers, err := container.Brokers(ctx)
	if err != nil {
		log.Fatal(err)
	}
	client := exec.Command(os.Args[1], brokers[0])
	client.Stdout, client.Stderr = os.Stdout, os.Stderr
	if err := errors.Join(client.Run(), container.Terminate(ctx)); err != nil {
		log.Fatal(err)
	}
}
