// Checks a journal with Porcupine, and prints the verdict for each of its objects as JSON.
//
// The journal has one JSON line for the call of an operation, and another for its return. All processes append to the
// same file, so the line number is the time, and no clock takes part.
package main

import (
	"bufio"
	"encoding/json"
	"log"
	"math"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

const checkTimeout = 2 * time.Minute

// A return has only an ID, an outcome, and the fields that the call could not know.
type operation struct {
	ID     string
	Object string
	Op     string
	Token  uint64 `json:",string"`
	// Each write has a value of its own.
	Value string
	// The value that an update has replaced.
	Old string
	// "ok", "not-applied" or "unknown". It is empty if the process died first.
	Outcome          string
	called, returned int64
}

// An object is a register, with the token of the latest holder of its lease. Configuration has no lease, so its token is 0.
type state struct {
	token uint64
	value string
}

func step(before, input, _ any) (bool, any) {
	s, op := before.(state), input.(*operation)
	switch op.Op {
	case "acquire":
		return op.Token > s.token, state{op.Token, s.value}
	case "hold":
		return op.Token == s.token, s
	case "write":
		return op.Token == s.token, state{s.token, op.Value}
	case "update":
		return op.Old == s.value, state{s.token, op.Value}
	case "read":
		return op.Value == s.value, s
	}
	log.Fatalf("operation %s has the unknown kind %q", op.ID, op.Op)
	return false, s
}

func readJournal(path string) map[string]*operation {
	file, err := os.Open(path)
	if err != nil {
		log.Fatal(err)
	}
	operations := map[string]*operation{}
	lines := bufio.NewScanner(file)
	for number := int64(1); lines.Scan(); number++ {
		op := &operation{called: number}
		if err := json.Unmarshal(lines.Bytes(), op); err != nil {
			log.Fatalf("%s:%d: %v", path, number, err)
		}
		if call, ok := operations[op.ID]; ok {
			op, call.returned = call, number
			_ = json.Unmarshal(lines.Bytes(), call)
		}
		operations[op.ID] = op
	}
	if err := lines.Err(); err != nil {
		log.Fatal(err)
	}
	return operations
}

// A write with an unknown outcome may take effect at any later time, or never. It counts if somebody has seen its value.
// Otherwise it is left out, which equals "never", and keeps the search short.
func historiesOf(operations map[string]*operation) map[string][]porcupine.Operation {
	seen := map[string]bool{}
	var see func(value string)
	see = func(value string) {
		if seen[value] {
			return
		}
		seen[value] = true
		// A write's value is its ID.
		if write, ok := operations[value]; ok && write.Op == "update" {
			see(write.Old)
		}
	}
	for _, op := range operations {
		if op.Outcome == "ok" && (op.Op == "read" || op.Op == "update") {
			see(op.Value)
		}
	}
	histories := map[string][]porcupine.Operation{}
	for _, op := range operations {
		end := op.returned
		if op.Outcome != "ok" {
			if op.Outcome == "not-applied" || !seen[op.ID] {
				continue
			}
			end = math.MaxInt64
		}
		histories[op.Object] = append(histories[op.Object], porcupine.Operation{Input: op, Call: op.called, Return: end})
	}
	return histories
}

func main() {
	model := porcupine.Model{Init: func() any { return state{} }, Step: step}
	verdicts := map[string]porcupine.CheckResult{}
	for object, history := range historiesOf(readJournal(os.Args[1])) {
		verdicts[object] = porcupine.CheckOperationsTimeout(model, history, checkTimeout)
	}
	if err := json.NewEncoder(os.Stdout).Encode(verdicts); err != nil {
		log.Fatal(err)
	}
}
