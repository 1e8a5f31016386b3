// An ordinary service with gRPC and HTTP. It registers both with Consul's client, which reads its settings from the environment.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"

	"github.com/hashicorp/consul/api"
	_ "github.com/mbobakov/grpc-consul-resolver"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
)

var (
	name   = flag.String("name", "", "the name of the HTTP service; the gRPC service is NAME-rpc")
	pem    = flag.String("pem", "", "serve gRPC with TLS, with the files PEM.crt and PEM.key")
	consul = must(api.NewClient(api.DefaultConfig()))
)

func main() {
	flag.Parse()
	status := serveGRPC()
	handle("/name", func(*http.Request) (string, error) { return *name, nil })
	handle("/call/{service}", callHTTP)
	handle("/rpc/{service}", callGRPC)
	handle("/fail", func(*http.Request) (string, error) { status.Shutdown(); return "", nil })
	handle("/local/{service}", func(request *http.Request) (string, error) {
		found, err := consul.Agent().ServicesWithFilter(fmt.Sprintf("Service == %q", request.PathValue("service")))
		return fmt.Sprint(len(found)), err
	})
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	register(*name, listener, nil)
	fmt.Printf("http://%s\n", listener.Addr())
	log.Fatal(http.Serve(listener, nil))
}

func serveGRPC() *health.Server {
	transport := insecure.NewCredentials()
	if *pem != "" {
		transport = must(credentials.NewServerTLSFromFile(*pem+".crt", *pem+".key"))
	}
	server, status := grpc.NewServer(grpc.Creds(transport)), health.NewServer()
	status.SetServingStatus(*name, healthpb.HealthCheckResponse_SERVING)
	healthpb.RegisterHealthServer(server, status)
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go server.Serve(listener)
	register(*name+"-rpc", listener, &api.AgentServiceCheck{
		GRPC:                   fmt.Sprintf("%s/%s", listener.Addr(), *name),
		GRPCUseTLS:             *pem != "",
		Interval:               "1s",
		FailuresBeforeCritical: 2,
	})
	return status
}

func register(service string, listener net.Listener, check *api.AgentServiceCheck) {
	port := listener.Addr().(*net.TCPAddr).Port
	if err := consul.Agent().ServiceRegister(&api.AgentServiceRegistration{Name: service, Port: port, Check: check}); err != nil {
		log.Fatal(err)
	}
}

func callHTTP(request *http.Request) (string, error) {
	found, _, err := consul.Health().Service(request.PathValue("service"), "", true, nil)
	if len(found) == 0 {
		return "", errors.Join(errors.New("no instances"), err)
	}
	instance, scheme := found[0].Service, "http"
	if instance.Meta["secure"] == "true" {
		scheme = "https"
	}
	response, err := http.Get(fmt.Sprintf("%s://%s:%d/name", scheme, instance.Address, instance.Port))
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

// Only the right server knows the name for which this call asks.
func callGRPC(request *http.Request) (string, error) {
	service, transport := request.PathValue("service"), insecure.NewCredentials()
	if request.URL.Query().Has("tls") {
		transport = credentials.NewClientTLSFromCert(nil, "localhost")
	}
	target := fmt.Sprintf("consul://%s/%s-rpc?healthy=true", os.Getenv("CONSUL_HTTP_ADDR"), service)
	connection := must(grpc.NewClient(target, grpc.WithTransportCredentials(transport)))
	defer connection.Close()
	answer, err := healthpb.NewHealthClient(connection).Check(request.Context(), &healthpb.HealthCheckRequest{Service: service})
	return answer.GetStatus().String(), err
}

func handle(pattern string, answer func(*http.Request) (string, error)) {
	http.HandleFunc(pattern, func(response http.ResponseWriter, request *http.Request) {
		text, err := answer(request)
		if err != nil {
			text = err.Error()
		}
		io.WriteString(response, text)
	})
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
