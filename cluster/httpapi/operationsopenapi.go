package httpapi

import (
	"maps"
	"sync"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/opschema"
)

// object is a part of an OpenAPI description.
type object = map[string]any

// operationsDescription returns the OpenAPI description of the table of operations.
var operationsDescription = sync.OnceValue(func() object {
	schemas, paths := opschema.NewSet("#/components/schemas/"), object{}
	for _, op := range api.Operations() {
		paths["/"+op.Name] = object{"post": describeOperation(op, schemas)}
	}
	describeBlobs(paths)
	return object{
		"openapi": "3.1.0",
		"info": object{
			"title": "Reprise operations", "version": "1",
			"description": "All that a caller can ask of a cluster. A request with an unknown field is refused. " +
				"The answers of later releases may have more fields, and more words in their enumerations.",
		},
		"servers":  []object{{"url": "."}},
		"security": []object{{"bearer": []string{}}, {"code": []string{}}, {}},
		"paths":    paths,
		"components": object{
			"schemas": schemas.Named, "parameters": operationParameters, "responses": object{"error": errorResponse},
			"securitySchemes": object{
				"bearer": object{"type": "http", "scheme": "bearer"},
				"code":   object{"type": "apiKey", "in": "query", "name": "code"},
			},
		},
	}
})

var (
	effectNames = map[api.Effect]string{api.Reads: "reads", api.Changes: "changes", api.Deletes: "deletes"}
	scopeNames  = map[api.Scope]string{api.InHub: "task hub", api.Somewhere: "any task hub", api.Everywhere: "all task hubs"}
)

func describeOperation(op *api.Operation, schemas *opschema.Set) object {
	var parameters []object
	takes := func(applies bool, names ...string) {
		for _, name := range names {
			if applies {
				parameters = append(parameters, object{"$ref": "#/components/parameters/" + name})
			}
		}
	}
	takes(op.Need.Where == api.InHub, "taskHub")
	takes(true, "payloads")
	takes(op.Effect == api.Reads, "dispensable")
	takes(op.Effect != api.Reads, "requestId", "requestTime")
	takes(op.TakesMessageID(), "idempotencyKey")
	return object{
		"operationId": op.Name, "summary": op.Summary, "parameters": parameters,
		"x-role": op.Need.Role.String(), "x-role-in": scopeNames[op.Need.Where], "x-effect": effectNames[op.Effect], "x-waits": op.Waits,
		"requestBody": object{"content": asJSON(schemas.Schema(op.Request))},
		"responses": object{
			"200":     object{"description": "The answer. A change is committed.", "content": asJSON(schemas.Schema(op.Answer))},
			"default": object{"$ref": "#/components/responses/error"},
		},
	}
}

// describeBlobs adds the routes of blobs.go.
func describeBlobs(paths object) {
	hub, failed := object{"$ref": "#/components/parameters/taskHub"}, object{"$ref": "#/components/responses/error"}
	file := object{"application/octet-stream": object{"schema": object{"type": "string", "format": "binary"}}}
	describe := func(id, summary string, need api.Need, effect api.Effect, more object) object {
		maps.Copy(more, object{
			"operationId": id, "summary": summary,
			"x-role": need.Role.String(), "x-role-in": scopeNames[need.Where], "x-effect": effectNames[effect], "x-waits": false,
		})
		return more
	}
	upload := func(id string) object {
		return describe(id, "Stores the body, of up to 1 GiB, as a new blob.", api.Worker, api.Changes, object{
			"requestBody": object{"content": file},
			"responses": object{"default": failed, "200": object{"description": "A majority has stored the blob.", "content": asJSON(object{
				"type": "object", "required": []string{"blob", "size"},
				"properties": object{
					"blob": object{"type": "string", "description": "The name. Put it into a payload within a day."},
					"size": object{"type": "integer", "description": "In bytes."},
				},
			})}},
		})
	}
	download := func(id, summary string) object {
		return describe(id, summary, api.Reader, api.Reads, object{"responses": object{
			"200":     object{"description": "The whole blob.", "content": file},
			"206":     object{"description": "The range.", "content": file},
			"304":     object{"description": "If-None-Match has the ETag, which is the name in quotes."},
			"416":     object{"description": "The blob has no such range."},
			"default": failed,
		}})
	}
	name := parameter("path", "name", "string", "The name of the blob.")
	name["required"] = true
	paths["/blobs"] = object{"parameters": []object{hub}, "post": upload("PostBlob"), "put": upload("PutBlob")}
	paths["/blobs/{name}"] = object{
		"parameters": []object{name, hub, parameter("header", "Range", "string", "One range, such as bytes=1000-.")},
		"get":        download("GetBlob", "Returns the content of a blob."),
		"head":       download("HeadBlob", "Returns only the headers of a download."),
	}
}

func asJSON(schema any) object { return object{"application/json": object{"schema": schema}} }

func parameter(in, name, kind, description string) object {
	return object{"in": in, "name": name, "schema": object{"type": kind}, "description": description}
}

var operationParameters = object{
	"taskHub":        parameter("query", "taskHub", "string", `The task hub. Without it: "default".`),
	"payloads":       parameter("query", "payloads", "boolean", "With false, the answer has no payloads."),
	"dispensable":    parameter("header", "Reprise-Dispensable", "string", "With any value, a busy cluster refuses this read before other calls suffer."),
	"requestId":      parameter("header", "Reprise-Request-Id", "string", "A unique text of at most 128 bytes. For ten minutes, all requests with the same ID and time take effect once."),
	"requestTime":    parameter("header", "Reprise-Request-Time", "string", "When the request with this ID was first sent, in nanoseconds since 1970."),
	"idempotencyKey": parameter("header", "Idempotency-Key", "string", "The same as the field messageId."),
}

var errorResponse = object{
	"description": "An error. The status follows from its code.",
	"content": asJSON(object{
		"type": "object", "required": []string{"code", "message"},
		"properties": object{
			"code":       object{"type": "string", "examples": api.Codes(), "description": "The kind of error, for programs."},
			"message":    object{"type": "string", "description": "What has happened, for people."},
			"retryAfter": object{"type": "string", "description": "When another try may succeed, such as 200ms."},
		},
	}),
}
