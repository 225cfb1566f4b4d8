package config

import "testing"

func TestOnlyTheImagesDefaultAdvertisesTheReachedAddress(t *testing.T) {
	for env, want := range map[string]bool{
		inImage: true,
		inImage + "TIDEMARK_LISTENERS=PLAINTEXT://:19092": true,

		"":                                     false,
		"TIDEMARK_LISTENERS=PLAINTEXT://:9092": false,
		inImage + "TIDEMARK_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092": false,
		inImage + "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092":    false,
		inImage + "KAFKA_LISTENERS=PLAINTEXT://:9092":                        false,
	} {
		if c, err := LoadServer(disk{}.with(env)); err != nil || c.AdvertiseReached != want {
			t.Errorf("%q: %v, want %v: %v", env, c.AdvertiseReached, want, err)
		}
	}
}
