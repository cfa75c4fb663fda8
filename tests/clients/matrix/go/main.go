// The Go programs of the client matrix. programs.py describes the arguments and the output.
package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

const (
	channel = "{b}news"
	pause   = 100 * time.Millisecond
)

var ctx = context.Background()

func connectGoRedis(mode string) redis.UniversalClient {
	// begin go-redis
	switch mode {
	case "address":
		return redis.NewClient(&redis.Options{Addr: "10.0.0.9:6379"})
	case "sentinel":
		return redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName:    "mymaster",
			SentinelAddrs: []string{"10.0.0.1:26379", "10.0.0.2:26379", "10.0.0.3:26379"},
			// A dial must outlast two rounds of retries, or the client never leaves a hung Sentinel.
			ReadTimeout: 3 * time.Second, MaxRetries: 1, DialTimeout: 15 * time.Second,
		})
	}
	options := &redis.ClusterOptions{
		Addrs:                      []string{"10.0.0.1:6379", "10.0.0.2:6379", "10.0.0.3:6379"},
		ClusterStateReloadInterval: time.Second,
		ReadTimeout:                3 * time.Second,
	}
	if mode == "tls" {
		options.Username, options.Password, options.TLSConfig = "app", "secret", &tls.Config{}
	}
	return redis.NewClusterClient(options)
	// end go-redis
}

func connectRueidis(mode string) (rueidis.Client, error) {
	// begin rueidis
	options := rueidis.ClientOption{ConnWriteTimeout: 3 * time.Second, AlwaysPipelining: true}
	switch mode {
	case "address":
		options.InitAddress = []string{"10.0.0.9:6379"}
	case "sentinel":
		options.InitAddress = []string{"10.0.0.1:26379", "10.0.0.2:26379", "10.0.0.3:26379"}
		options.Sentinel.MasterSet = "mymaster"
		options.Sentinel.Dialer.KeepAlive = time.Second
		options.Sentinel.TopologyRefreshInterval = 2 * time.Second
	default:
		options.InitAddress = []string{"10.0.0.1:6379", "10.0.0.2:6379", "10.0.0.3:6379"}
		options.ClusterOption.ShardsRefreshInterval = time.Second
	}
	if mode == "tls" {
		options.Username, options.Password, options.TLSConfig = "app", "secret", &tls.Config{}
	}
	return rueidis.NewClient(options)
	// end rueidis
}

func write(library string, push func(key, value string) error) {
	for number := 1; ; number++ {
		key := []string{"{a}", "{b}"}[number%2] + library
		if err := push(key, strconv.Itoa(number)); err == nil {
			fmt.Println(library, "ok", number)
		} else {
			fmt.Printf("%s error %d %q\n", library, number, err)
		}
		time.Sleep(pause)
	}
}

func runGoRedis(mode string) {
	client := connectGoRedis(mode)
	go write("go-redis", func(key, value string) error { return client.RPush(ctx, key, value).Err() })
	for message := range client.Subscribe(ctx, channel).Channel() {
		fmt.Println("go-redis message", message.Payload)
	}
}

func runRueidis(mode string) {
	client, err := connectRueidis(mode)
	if err != nil {
		panic(err)
	}
	go write("rueidis", func(key, value string) error {
		return client.Do(ctx, client.B().Rpush().Key(key).Element(value).Build()).Error()
	})
	for ; ; time.Sleep(pause) {
		client.Receive(ctx, client.B().Subscribe().Channel(channel).Build(),
			func(message rueidis.PubSubMessage) { fmt.Println("rueidis message", message.Message) })
	}
}

func main() {
	libraries := map[string]func(string){"go-redis": runGoRedis, "rueidis": runRueidis}
	for _, library := range os.Args[2:] {
		go libraries[library](os.Args[1])
	}
	io.Copy(io.Discard, os.Stdin)
}
