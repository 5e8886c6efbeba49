package kvclients

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// quiet drops what go-redis logs of each connection that fails.
type quiet struct{}

func (quiet) Printf(context.Context, string, ...any) {}

func init() { redis.SetLogger(quiet{}) }

// dial returns a client that knows nothing of Sentinels and tries nothing twice.
func dial(address string) *redis.Client { return redis.NewClient(dialOptions(address)) }

func dialOptions(address string) *redis.Options {
	return &redis.Options{Addr: address, Protocol: 2, DisableIdentity: true, MaxRetries: -1,
		DialerRetries: 1, ReadTimeout: time.Second}
}

// once runs commands on a new connection, and returns the text of the last reply.
func once(ctx context.Context, address string, commands ...string) (reply string, err error) {
	c := dial(address)
	defer c.Close()
	for _, command := range commands {
		var args []any
		for word := range strings.FieldsSeq(command) {
			args = append(args, word)
		}
		result, err := c.Do(ctx, args...).Result()
		if err != nil && err != redis.Nil {
			return "", fmt.Errorf("%s: %w", command, err)
		}
		reply = fmt.Sprint(result)
	}
	return reply, nil
}

// field returns the value of a line of INFO.
func field(info, name string) string {
	_, rest, _ := strings.Cut(info, "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

// askPrimary returns the address of the master.
func askPrimary(ctx context.Context, sentinel string) (string, error) {
	reply, err := once(ctx, sentinel, "SENTINEL get-master-addr-by-name mymaster")
	return strings.Replace(strings.Trim(reply, "[]"), " ", ":", 1), err
}

// listen subscribes to +switch-master until ctx ends. It calls switched with each new master, and
// also with the one that the Sentinel names whenever the subscription begins.
func listen(ctx context.Context, sentinel string, switched func(address string)) {
	c := dial(sentinel)
	defer c.Close()
	messages := c.Subscribe(ctx, "+switch-master")
	defer context.AfterFunc(ctx, func() { messages.Close() })()
	for ctx.Err() == nil {
		switch m, _ := messages.Receive(ctx); m := m.(type) {
		case *redis.Subscription:
			if address, err := askPrimary(ctx, sentinel); err == nil {
				switched(address)
			}
		case *redis.Message:
			if words := strings.Fields(m.Payload); len(words) == 5 && words[0] == "mymaster" {
				switched(net.JoinHostPort(words[3], words[4]))
			}
		default:
			time.Sleep(time.Second)
		}
	}
}

// repeat runs a client's step until ctx ends, and says what came of it. step returns INFO.
func repeat(ctx context.Context, name string, say func(string), step func() (string, error)) {
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if info, err := step(); err != nil {
			say(fmt.Sprint(name, " error ", err))
		} else {
			say(name + " " + field(info, "paxoskv_node"))
		}
	}
}

// likeJedis does what JedisSentinelPool does. It listens to every Sentinel, and believes the one
// that spoke last. A command that fails does not make it ask.
func likeJedis(ctx context.Context, sentinels []string, say func(string)) {
	var primary atomic.Pointer[string]
	var running sync.WaitGroup
	defer running.Wait()
	for _, sentinel := range sentinels {
		running.Go(func() {
			listen(ctx, sentinel, func(address string) { primary.Store(&address) })
		})
	}
	repeat(ctx, "jedis", say, func() (string, error) {
		address := primary.Load()
		if address == nil {
			return "", errors.New("no Sentinel has named a master")
		}
		return once(ctx, *address, "INCR jedis", "INFO replication")
	})
}

// likeStackExchange does what ConnectionMultiplexer does with a ServiceName. It asks only servers
// whose INFO says that they are Sentinels, takes a master whose ROLE says so, and reads from
// replicas whose INFO says so. It asks again after a failure.
func likeStackExchange(ctx context.Context, sentinels []string, say func(string)) {
	var running sync.WaitGroup
	defer running.Wait()
	client := func(name, command, role string, find func(sentinel string) (string, error)) {
		address, next := "", 0
		repeat(ctx, name, say, func() (info string, err error) {
			if address == "" {
				next++
				address, err = discover(ctx, sentinels[next%len(sentinels)], role, find)
			}
			if err == nil {
				info, err = once(ctx, address, command, "INFO replication")
			}
			if err != nil {
				address = ""
			}
			return info, err
		})
	}
	running.Go(func() {
		client("stackexchange", "INCR stackexchange", "master", func(at string) (string, error) {
			return askPrimary(ctx, at)
		})
	})
	client("stackexchange-replica", "GET stackexchange", "slave", func(at string) (string, error) {
		c := redis.NewSentinelClient(dialOptions(at))
		defer c.Close()
		replicas, err := c.Replicas(ctx, "mymaster").Result()
		for _, r := range replicas {
			if r["flags"] == "slave" {
				return net.JoinHostPort(r["ip"], r["port"]), nil
			}
		}
		return "", errors.Join(errors.New("no replica is up"), err)
	})
}

// discover returns the address of a server in a role, after the handshakes of StackExchange.Redis.
func discover(ctx context.Context, sentinel, role string,
	find func(sentinel string) (string, error)) (string, error) {
	info, err := once(ctx, sentinel, "SENTINEL MASTERS", "INFO replication", "PING", "INFO server")
	if mode := field(info, "redis_mode"); mode != "sentinel" {
		return "", fmt.Errorf("%s is no Sentinel, but %q (%v)", sentinel, mode, err)
	}
	address, err := find(sentinel)
	if err != nil {
		return "", err
	}
	info, err = once(ctx, address, "CLIENT SETNAME test", "CONFIG GET replica-read-only",
		"CONFIG GET databases", "INFO server", "ECHO test", "INFO replication")
	if field(info, "role") != role {
		return "", fmt.Errorf("INFO of %s has not the role %s (%v)", address, role, err)
	}
	if reply, err := once(ctx, address, "ROLE"); !strings.HasPrefix(reply, "["+role+" ") {
		return "", fmt.Errorf("ROLE of %s is %s (%v)", address, reply, err)
	}
	return address, nil
}
