package mock

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
)

// Shop returns schemas of all three types, with the ids 1 to 4.
func Shop() []sr.SubjectSchema {
	const order = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"card","type":["null","string"],"default":null}`
	return []sr.SubjectSchema{
		{Subject: "sales-value", Version: 1, ID: 1, Schema: sr.Schema{Schema: order + `]}`}},
		{Subject: "sales-value", Version: 2, ID: 2, Schema: sr.Schema{Schema: order + `,{"name":"city","type":"string","default":""}]}`}},
		{Subject: "till", Version: 1, ID: 3, Schema: sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3";
package shop;
message Till { int32 number = 1; }
message Payment { string card_number = 1; int64 cents = 2; }`}},
		{Subject: "sales-key", Version: 1, ID: 4, Schema: sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"object","required":["shop"],"properties":{"shop":{"type":"integer"}}}`}},
	}
}

// Registry serves schemas until the test ends, and returns its address. Later versions come later.
func Registry(t testing.TB, schemas ...sr.SubjectSchema) string {
	mux := http.NewServeMux()
	find := func(w http.ResponseWriter, wanted func(sr.SubjectSchema) bool) {
		for _, s := range slices.Backward(schemas) {
			if wanted(s) {
				answer(w, http.StatusOK, s)
				return
			}
		}
		answer(w, http.StatusNotFound, map[string]any{"error_code": 40401, "message": "Subject not found."})
	}
	mux.HandleFunc("GET /schemas/ids/{id}", func(w http.ResponseWriter, r *http.Request) {
		find(w, func(s sr.SubjectSchema) bool { return strconv.Itoa(s.ID) == r.PathValue("id") })
	})
	mux.HandleFunc("GET /subjects/{name}/versions/{version}", func(w http.ResponseWriter, r *http.Request) {
		find(w, func(s sr.SubjectSchema) bool {
			return s.Subject == r.PathValue("name") && slices.Contains([]string{"latest", "-1", strconv.Itoa(s.Version)}, r.PathValue("version"))
		})
	})
	names, versions := []string{}, map[string][]int{}
	for _, s := range schemas {
		if versions[s.Subject] = append(versions[s.Subject], s.Version); !slices.Contains(names, s.Subject) {
			names = append(names, s.Subject)
		}
	}
	mux.HandleFunc("GET /subjects", func(w http.ResponseWriter, _ *http.Request) { answer(w, http.StatusOK, names) })
	mux.HandleFunc("GET /subjects/{name}/versions", func(w http.ResponseWriter, r *http.Request) { answer(w, http.StatusOK, versions[r.PathValue("name")]) })
	mux.HandleFunc("GET /config/{name}", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, http.StatusOK, map[string]string{"compatibilityLevel": "BACKWARD"})
	})
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	return s.URL
}

func answer(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // if this fails, the client is gone
}
