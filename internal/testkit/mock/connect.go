package mock

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Secret is in the settings and in the stack trace of the connector "archive". No tool may show it.
const Secret = "tr0ub4dor"

// Worker is a worker of Kafka Connect with two connectors. Task 1 of the sink "archive" has failed, and
// runs after any restart. The source "stock/feed" is well.
type Worker struct {
	URL string

	mu          sync.Mutex
	restarts    []string
	created     map[string]map[string]string // the settings, by connector
	validations int
}

// Created returns the settings with which a connector was created, or nil.
func (w *Worker) Created(name string) map[string]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.created[name]
}

// Validations counts the requests to validate settings.
func (w *Worker) Validations() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.validations
}

// Restarts returns the paths and queries of the restarts so far.
func (w *Worker) Restarts() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.restarts)
}

type object = map[string]any

// connectors returns the answer to /connectors?expand=status&expand=info.
func (w *Worker) connectors() map[string]object {
	running := func(id int) object { return object{"id": id, "state": "RUNNING", "worker_id": "worker-1:8083"} }
	second := running(1)
	if len(w.Restarts()) == 0 {
		second["state"], second["trace"] = "FAILED", "org.apache.kafka.connect.errors.ConnectException: Exiting WorkerSinkTask due to unrecoverable exception.\n"+
			"\tat org.apache.kafka.connect.runtime.WorkerSinkTask.deliverMessages(WorkerSinkTask.java:636)\n"+
			"Caused by: java.sql.SQLException: no login with "+Secret+" for card 4111\n\t... 11 more\n"
	}
	connector := func(kind string, config object, tasks ...object) object {
		return object{
			"info":   object{"type": kind, "config": config},
			"status": object{"type": kind, "connector": object{"state": "RUNNING", "worker_id": "worker-1:8083"}, "tasks": tasks},
		}
	}
	all := map[string]object{
		"archive": connector("sink", object{
			"connector.class": "io.example.JdbcSinkConnector", "topics": "orders", "tasks.max": "2", "batch.size": "3000",
			"connection.url": "jdbc:postgresql://db/shop?user=ann&password=" + Secret, "vault.magic": Secret,
		}, running(0), second),
		"stock/feed": connector("source", object{"connector.class": "FileStreamSource", "topic": "stock"}, running(0)),
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for name, settings := range w.created {
		config := object{}
		for setting, value := range settings {
			config[setting] = value
		}
		all[name] = connector("sink", config, running(0))
	}
	return all
}

// validate refuses a tasks.max that is no number. Like a real worker, it first asks its config providers.
func (w *Worker) validate(out http.ResponseWriter, r *http.Request) {
	var config map[string]string
	if err := json.NewDecoder(r.Body).Decode(&config); err != nil {
		answer(out, http.StatusBadRequest, object{"message": err.Error()})
		return
	}
	w.mu.Lock()
	w.validations++
	w.mu.Unlock()
	tasks := config["tasks.max"]
	if strings.HasPrefix(tasks, "${") {
		tasks = Secret
	}
	problems := []string{}
	if strings.Trim(tasks, "0123456789") != "" {
		problems = append(problems, "Invalid value "+tasks+" for configuration tasks.max: Not a number of type INT")
	}
	configs := []object{{"value": nil}, {"value": object{"name": "tasks.max", "errors": problems}}}
	answer(out, http.StatusOK, object{"error_count": len(problems), "configs": configs})
}

func (w *Worker) create(out http.ResponseWriter, r *http.Request) {
	var request struct {
		Name   string            `json:"name"`
		Config map[string]string `json:"config"`
	}
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		answer(out, http.StatusBadRequest, object{"message": err.Error()})
		return
	}
	if _, exists := w.connectors()[request.Name]; exists {
		answer(out, http.StatusConflict, object{"message": "Connector " + request.Name + " already exists"})
		return
	}
	w.mu.Lock()
	w.created[request.Name] = request.Config
	w.mu.Unlock()
	answer(out, http.StatusCreated, request)
}

// Connect starts a worker that ends with the test.
func Connect(t testing.TB) *Worker {
	worker, mux := &Worker{created: map[string]map[string]string{}}, http.NewServeMux()
	mux.HandleFunc("POST /connectors", worker.create)
	mux.HandleFunc("PUT /connector-plugins/{class}/config/validate", worker.validate)
	mux.HandleFunc("GET /connector-plugins", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, http.StatusOK, []object{
			{"class": "io.example.JdbcSinkConnector", "type": "sink", "version": "10.8.0"},
			{"class": "org.apache.kafka.connect.file.FileStreamSourceConnector", "type": "source", "version": "4.3.1"},
		})
	})
	mux.HandleFunc("GET /connectors", func(w http.ResponseWriter, r *http.Request) {
		if all := worker.connectors(); r.URL.Query().Has("expand") {
			answer(w, http.StatusOK, all)
		} else {
			answer(w, http.StatusOK, slices.Collect(maps.Keys(all)))
		}
	})
	for pattern, part := range map[string]string{"GET /connectors/{name}": "info", "GET /connectors/{name}/status": "status"} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if found, ok := worker.connectors()[r.PathValue("name")]; ok {
				answer(w, http.StatusOK, found[part])
			} else {
				answer(w, http.StatusNotFound, object{"error_code": 404, "message": "Connector not found"})
			}
		})
	}
	for pattern, status := range map[string]int{"POST /connectors/{name}/restart": http.StatusAccepted, "POST /connectors/{name}/tasks/{id}/restart": http.StatusNoContent} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			worker.mu.Lock()
			defer worker.mu.Unlock()
			worker.restarts = append(worker.restarts, r.URL.RequestURI())
			w.WriteHeader(status)
		})
	}
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	worker.URL = s.URL
	return worker
}

func answer(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // if this fails, the client is gone
}
