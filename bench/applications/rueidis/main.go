// Goroutines read through rueidis's client-side cache, while their writes invalidate it.
// drive.py describes the arguments, input and output.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/rueidis"
)

const (
	keys         = 1000
	writePercent = 10
	cacheTTL     = time.Minute
)

var padding = strings.Repeat("v", 54)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func keyName(number int) string { return "cached:" + strconv.Itoa(number) }

func set(client rueidis.Client, key string) rueidis.Completed {
	return client.B().Set().Key(key).Value(key + padding).Build()
}

func connect(port string) rueidis.Client {
	client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{"127.0.0.1:" + port}})
	check(err)
	fill := make(rueidis.Commands, keys)
	for number := range fill {
		fill[number] = set(client, keyName(number))
	}
	for _, result := range client.DoMulti(context.Background(), fill...) {
		check(result.Error())
	}
	return client
}

func call(client rueidis.Client) {
	ctx, key := context.Background(), keyName(rand.IntN(keys))
	if rand.IntN(100) < writePercent {
		check(client.Do(ctx, set(client, key)).Error())
		return
	}
	value, err := client.DoCache(ctx, client.B().Get().Key(key).Cache(), cacheTTL).ToString()
	check(err)
	if value != key+padding {
		log.Fatalf("%s has the value %q", key, value)
	}
}

func measure(client rueidis.Client, callers int, length time.Duration) {
	latencies := make([][]time.Duration, callers)
	start := time.Now()
	var group sync.WaitGroup
	for i := range latencies {
		group.Go(func() {
			for len(latencies[i]) == 0 || time.Since(start) < length {
				before := time.Now()
				call(client)
				latencies[i] = append(latencies[i], time.Since(before))
			}
		})
	}
	group.Wait()
	elapsed := time.Since(start)
	all := slices.Concat(latencies...)
	slices.Sort(all)
	percentileMs := func(percent int) float64 { return 1000 * all[len(all)*percent/100].Seconds() }
	fmt.Printf(`{"seconds": %f, "replies": %d, "p50_ms": %f, "p99_ms": %f}`+"\n",
		elapsed.Seconds(), len(all), percentileMs(50), percentileMs(99))
}

func main() {
	callers, err := strconv.Atoi(os.Args[1])
	check(err)
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		words := strings.Fields(input.Text())
		length, err := time.ParseDuration(words[0] + "s")
		check(err)
		// A client that stayed connected would receive invalidations during the rounds of others.
		client := connect(words[1])
		measure(client, callers, length)
		client.Close()
	}
}
