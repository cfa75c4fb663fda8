// The go-redis side of default_retries.py, which describes the arguments and the output.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
)

const pauseAfterError = 20 * time.Millisecond

func connect(configuration string, addresses []string) redis.UniversalClient {
	switch configuration {
	case "sentinel":
		return redis.NewFailoverClient(
			&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: addresses})
	case "cluster":
		return redis.NewClusterClient(&redis.ClusterOptions{Addrs: addresses})
	}
	return redis.NewClient(&redis.Options{Addr: addresses[0]})
}

// call returns the number that it wrote or popped, or 0 if the queue stayed empty.
func call(client redis.UniversalClient, style, key string, number int) (any, error) {
	ctx := context.Background()
	switch style {
	case "set":
		return number, client.MSet(ctx, fmt.Sprint(key, ":", number), "paid",
			fmt.Sprint(key, ":", number-1), "shipped").Err()
	case "pipeline", "multi":
		batch := client.Pipeline()
		if style == "multi" {
			batch = client.TxPipeline()
		}
		batch.LLen(ctx, key)
		batch.RPush(ctx, key, number)
		batch.RPush(ctx, key+":second", number)
		_, err := batch.Exec(ctx)
		return number, err
	case "pop":
		job, err := client.BLPop(ctx, time.Second, key).Result()
		if err == nil {
			return job[1], nil
		}
		if err == redis.Nil {
			return 0, nil
		}
		return 0, err
	}
	return number, client.RPush(ctx, key, number).Err()
}

func main() {
	logging.Disable()
	var done atomic.Bool
	var writers sync.WaitGroup
	for index, argument := range os.Args[1:] {
		words := strings.Fields(argument)
		configuration, style, key, addresses := words[0], words[1], words[2], words[3:]
		writers.Go(func() {
			client := connect(configuration, addresses)
			for number := 1; !done.Load(); number++ {
				if result, err := call(client, style, key, number); err == nil {
					fmt.Println(index, "ok", result)
				} else {
					fmt.Printf("%d error %q\n", index, err)
					time.Sleep(pauseAfterError)
				}
			}
		})
	}
	io.Copy(io.Discard, os.Stdin)
	done.Store(true)
	writers.Wait()
}
