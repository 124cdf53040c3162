// usage: mesos URL TOKEN COUNT
// Launches tasks with mesos-go over protobuf. When the leader is killed, it subscribes again, reconciles, kills the
// tasks and tears down.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/httpcli"
	"github.com/mesos/mesos-go/api/v1/lib/httpcli/httpsched"
	"github.com/mesos/mesos-go/api/v1/lib/resources"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler/calls"
)

var (
	count, _ = strconv.Atoi(os.Args[3])
	failover = 600.0
	info     = mesos.FrameworkInfo{User: "root", Name: "go", FailoverTimeout: &failover}
	launched = map[string]string{}
	seen     = map[string]map[string]bool{"running": {}, "reconciled": {}, "killed": {}}
)

func main() {
	for {
		log.Print(follow())
		time.Sleep(200 * time.Millisecond)
	}
}

func follow() error {
	auth := httpcli.With(httpcli.BasicAuth("scheduler", os.Args[2]), httpcli.Timeout(time.Minute))
	caller := httpsched.NewCaller(httpcli.New(httpcli.Endpoint(os.Args[1]), httpcli.Do(auth)))
	stream, err := caller.Call(context.Background(), calls.Subscribe(&info))
	if err != nil {
		return err
	}
	defer stream.Close()
	for {
		var event scheduler.Event
		if err := stream.Decode(&event); err != nil {
			return err
		}
		for _, call := range react(&event) {
			call.FrameworkID = info.ID
			if err := calls.CallNoData(context.Background(), caller, call); err != nil {
				return err
			}
			if call.Type == scheduler.Call_TEARDOWN {
				os.Exit(0)
			}
		}
	}
}

func react(event *scheduler.Event) (next []*scheduler.Call) {
	switch event.Type {
	case scheduler.Event_SUBSCRIBED:
		info.ID = event.Subscribed.FrameworkID
		next = append(next, calls.Reconcile(calls.ReconcileTasks(launched)))
	case scheduler.Event_OFFERS:
		for _, offer := range event.Offers.Offers {
			next = append(next, launch(offer))
		}
	case scheduler.Event_UPDATE:
		next = update(event.Update.Status)
	}
	if len(seen["killed"]) == count {
		next = append(next, &scheduler.Call{Type: scheduler.Call_TEARDOWN})
	}
	return next
}

func launch(offer mesos.Offer) *scheduler.Call {
	var tasks []mesos.TaskInfo
	command := "sleep 3600"
	cpus, _ := resources.CPUs(offer.Resources...)
	for number := 0; number < count && cpus >= 1; number++ {
		id := strconv.Itoa(number)
		if launched[id] != "" {
			continue
		}
		launched[id], cpus = offer.AgentID.Value, cpus-1
		tasks = append(tasks, mesos.TaskInfo{
			TaskID: mesos.TaskID{Value: id}, AgentID: offer.AgentID, Command: &mesos.CommandInfo{Value: &command},
			Resources: []mesos.Resource{resources.NewCPUs(1).Resource, resources.NewMemory(32).Resource},
		})
	}
	if len(tasks) == 0 {
		return calls.Decline(offer.ID).With(calls.RefuseSeconds(10 * time.Second))
	}
	return calls.Accept(calls.OfferOperations{calls.OpLaunch(tasks...)}.WithOffers(offer.ID))
}

func update(status mesos.TaskStatus) (next []*scheduler.Call) {
	id, step := status.TaskID.Value, "running"
	switch state := status.GetState(); {
	case state == mesos.TASK_LOST && !seen["running"][id]:
		delete(launched, id)
		return nil
	case state == mesos.TASK_STAGING || state == mesos.TASK_LOST && seen["killed"][id]:
		return nil
	case state == mesos.TASK_KILLED:
		step = "killed"
	case state != mesos.TASK_RUNNING:
		log.Fatal(status.String())
	case status.GetReason() == mesos.REASON_RECONCILIATION && len(seen["running"]) == count:
		step, next = "reconciled", append(next, calls.Kill(id, launched[id]))
	}
	if !seen[step][id] {
		if seen[step][id] = true; len(seen[step]) == count {
			fmt.Println(step, count)
		}
	}
	if status.UUID != nil {
		next = append(next, calls.Acknowledge(launched[id], id, status.UUID))
	}
	return next
}
