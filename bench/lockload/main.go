// lockload measures uncontended lock cycles on metaStore or etcd. Each client has its own lock. It
// acquires it, waits for the reply, releases it and waits again. An etcd client uses the library's
// mutex with one lease for the whole run, so a cycle is two requests on both systems.
//
// Prints the cycles per second.
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

var (
	endpoint = flag.String("endpoint", "", "address of one member")
	isEtcd   = flag.Bool("etcd", false, "the member is an etcd server")
	clients  = flag.Int("clients", 50, "concurrent clients")
	seconds  = flag.Float64("seconds", 4, "how long to run")
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// The clients share a connection, which lets gRPC batch their requests.
var shared *clientv3.Client

func etcdCycle(name string) func() {
	if shared == nil {
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{*endpoint}})
		check(err)
		shared = client
	}
	session, err := concurrency.NewSession(shared)
	check(err)
	mutex := concurrency.NewMutex(session, name)
	return func() {
		check(mutex.Lock(context.Background()))
		check(mutex.Unlock(context.Background()))
	}
}

func metaStoreCycle(name string) func() {
	connection, err := net.Dial("tcp", *endpoint)
	check(err)
	replies := bufio.NewReader(connection)
	requests := [][]byte{
		[]byte("LOCK ACQUIRE " + name + " owner 60000 WAIT 0\r\n"),
		[]byte("LOCK RELEASE " + name + " owner\r\n"),
	}
	return func() {
		for _, request := range requests {
			_, err := connection.Write(request)
			check(err)
			reply, err := replies.ReadSlice('\n')
			check(err)
			if reply[0] != ':' || reply[1] == '0' {
				log.Fatalf("%q was answered with %q", request, reply)
			}
		}
	}
}

func main() {
	flag.Parse()
	newCycle := metaStoreCycle
	if *isEtcd {
		newCycle = etcdCycle
	}
	cycles := make([]func(), *clients)
	for i := range cycles {
		cycles[i] = newCycle(fmt.Sprintf("lock:%d", i))
	}
	var done int64
	var running sync.WaitGroup
	start := time.Now()
	for _, cycle := range cycles {
		running.Add(1)
		go func(cycle func()) {
			defer running.Done()
			for time.Since(start).Seconds() < *seconds {
				cycle()
				atomic.AddInt64(&done, 1)
			}
		}(cycle)
	}
	running.Wait()
	fmt.Printf("%.1f\n", float64(done)/time.Since(start).Seconds())
}
