// The reviews of a book. Every version but v1 adds its rating.
package main

import (
	"context"
	"encoding/json"
	"log"
	"net/http"
	"os"
	"os/signal"
	"path"
	"syscall"
	"time"
)

const ratings = "http://ratings.bookstore.svc.cluster.local:9080"

// W3C Trace Context and Baggage, and the user who is signed in.
var propagated = []string{"traceparent", "tracestate", "baggage", "x-user"}

var client = &http.Client{Timeout: 30 * time.Second}

type object = map[string]any

func rating(incoming *http.Request, book string) object {
	request, err := http.NewRequestWithContext(incoming.Context(), "GET", ratings+"/ratings/"+book, nil)
	if err != nil {
		return object{"error": err.Error()}
	}
	for _, name := range propagated {
		if value := incoming.Header.Get(name); value != "" {
			request.Header.Set(name, value)
		}
	}
	response, err := client.Do(request)
	if err != nil {
		return object{"error": err.Error()}
	}
	defer response.Body.Close()
	var found object
	if response.StatusCode != http.StatusOK || json.NewDecoder(response.Body).Decode(&found) != nil {
		return object{"error": response.StatusCode}
	}
	return found
}

func main() {
	version := os.Getenv("VERSION")
	http.HandleFunc("/healthz", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("/reviews/", func(response http.ResponseWriter, request *http.Request) {
		log.Println(request.Method, request.URL.Path)
		reviews := object{"version": version, "texts": []string{"Worth every page."}}
		if version != "v1" {
			reviews["rating"] = rating(request, path.Base(request.URL.Path))
		}
		response.Header().Set("Content-Type", "application/json")
		json.NewEncoder(response).Encode(reviews)
	})
	server := &http.Server{Addr: ":9080"}
	go func() {
		if err := server.ListenAndServe(); err != http.ErrServerClosed {
			log.Fatal(err)
		}
	}()
	stopped, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	<-stopped.Done()
	server.Shutdown(context.Background())
}
