// The application for etcd's own client. It prints a line for each success, and has the shortest timeouts that etcd and gRPC accept.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

const (
	step         = 50 * time.Millisecond
	patience     = time.Second
	leaseSeconds = 2
)

func main() {
	client, err := clientv3.New(clientv3.Config{
		Endpoints:            strings.Split(os.Args[1], ","),
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: patience,
	})
	if err != nil {
		log.Fatal(err)
	}
	quorate := clientv3.WithRequireLeader(context.Background())
	go query(quorate, client)
	go watch(quorate, client)
	for ; ; time.Sleep(step) {
		log.Print(campaign(quorate, client))
	}
}

func attempt(parent context.Context, success string, work func(context.Context) error) {
	limited, cancel := context.WithTimeout(parent, patience)
	defer cancel()
	if err := work(limited); err != nil {
		log.Print(err)
	} else {
		fmt.Println(success)
	}
}

func query(quorate context.Context, client *clientv3.Client) {
	for ; ; time.Sleep(step) {
		attempt(quorate, "query", func(limited context.Context) error {
			_, err := client.Get(limited, "leader", clientv3.WithPrefix())
			return err
		})
	}
}

func watch(quorate context.Context, client *clientv3.Client) {
	for ; ; time.Sleep(step) {
		for response := range client.Watch(quorate, "leader", clientv3.WithPrefix()) {
			if len(response.Events) > 0 {
				fmt.Println("watch")
			}
		}
	}
}

func campaign(quorate context.Context, client *clientv3.Client) error {
	limited, cancel := context.WithTimeout(quorate, patience)
	defer cancel()
	lease, err := client.Grant(limited, leaseSeconds)
	if err != nil {
		return err
	}
	session, err := concurrency.NewSession(client, concurrency.WithLease(lease.ID), concurrency.WithContext(quorate))
	if err != nil {
		return err
	}
	defer session.Orphan()
	alive, end := context.WithCancel(quorate)
	go func() {
		<-session.Done()
		end()
	}()
	election := concurrency.NewElection(session, "leader")
	if err := election.Campaign(alive, ""); err != nil {
		return err
	}
	for ; alive.Err() == nil; time.Sleep(step) {
		attempt(alive, "leader", func(limited context.Context) error { return election.Proclaim(limited, time.Now().String()) })
	}
	return alive.Err()
}
