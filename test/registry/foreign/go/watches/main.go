// Runs each argument as a watch of Consul's client, and prints the argument and the outcome whenever one of its queries ends.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"

	"github.com/hashicorp/consul/api/watch"
)

func main() {
	for _, argument := range os.Args[1:] {
		var parameters map[string]any
		if err := json.Unmarshal([]byte(argument), &parameters); err != nil {
			log.Fatal(err)
		}
		plan, err := watch.Parse(parameters)
		if err != nil {
			log.Fatal(err)
		}
		query := plan.Watcher
		plan.Watcher = func(plan *watch.Plan) (watch.BlockingParamVal, any, error) {
			position, result, err := query(plan)
			fmt.Println(argument, err)
			return position, result, err
		}
		go plan.Run(os.Getenv("CONSUL_HTTP_ADDR"))
	}
	select {}
}
