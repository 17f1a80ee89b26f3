openapi: 3.0.3
info:
  title: Reprise HTTP API
  version: "1"
  description: >-
    The management API of Durable Functions. Names of routes and parameters are case-insensitive.
    Bodies are UTF-8, UTF-16, or in a charset of single bytes that Content-Type names.
    URLs in answers follow the headers X-Forwarded-Host, -Proto, -Port and -Prefix, and Forwarded.
servers: [{url: .}]
security: [{bearer: []}, {code: []}, {}]

# The node serves this file as JSON, with the aliases resolved and without this list.
x-shared:
  - &functionName {name: functionName, in: path, required: true, schema: {type: string}, description: The name of the orchestrator. Its case matters only if several differ in nothing else.}
  - &instanceId {name: instanceId, in: path, required: true, schema: {type: string}, description: The ID of the instance.}
  - &eventName {name: eventName, in: path, required: true, schema: {type: string}, description: The name of the event.}
  - &entityName {name: entityName, in: path, required: true, schema: {type: string}, description: The name of the entity.}
  - &entityKey {name: entityKey, in: path, required: true, schema: {type: string}, description: 'The key of the entity; $ is the empty key. Write %3F before a key that is one dot, two dots or $.'}
  - &taskHub {name: taskHub, in: query, schema: {type: string, default: default}, description: The task hub.}
  - &connection {name: connection, in: query, schema: {type: string}, description: Has no effect.}
  - &version {name: version, in: query, schema: {type: string}, description: The version of the orchestrator.}
  - &queue {name: queue, in: query, schema: {type: string}, description: The queue in which the run waits for a place.}
  - &queueKey {name: queueKey, in: query, schema: {type: string}, description: The key of the run in its queue.}
  - &priority {name: priority, in: query, schema: {type: integer, minimum: -100, maximum: 100}, description: The priority of the run in its queue. A higher one goes first.}
  - &timeout {name: timeout, in: query, schema: {type: number, minimum: 0}, description: Seconds to wait for the end; more than 600 count as 600.}
  - &pollingInterval {name: pollingInterval, in: query, schema: {type: number, minimum: 0}, description: Has no effect.}
  - &showInput {name: showInput, in: query, schema: {type: boolean, default: true}, description: Show inputs.}
  - &showHistory {name: showHistory, in: query, schema: {type: boolean, default: false}, description: Show the history.}
  - &showHistoryOutput {name: showHistoryOutput, in: query, schema: {type: boolean, default: false}, description: Show results in the history.}
  - &failureIsError {name: returnInternalServerErrorOnFailure, in: query, schema: {type: boolean, default: false}, description: Answer 500 if the instance has failed.}
  - &runtimeStatus {name: runtimeStatus, in: query, schema: {type: array, items: {$ref: "#/components/schemas/RuntimeStatus"}}, description: Any of these; commas also separate them.}
  - &createdTimeFrom {name: createdTimeFrom, in: query, schema: {type: string, format: date-time}, description: Created at or after this time.}
  - &createdTimeTo {name: createdTimeTo, in: query, schema: {type: string, format: date-time}, description: Created before this time.}
  - &instanceIdPrefix {name: instanceIdPrefix, in: query, schema: {type: string}, description: The beginning of the ID.}
  - &where {name: where, in: query, schema: {type: array, items: {type: string}}, description: "Conditions on tags that must all hold, such as customer=42, region in eu,us, sku^=AB- or total>=100."}
  - &release {name: release, in: query, schema: {type: string}, description: "A release of your code that has run a turn, an attempt or a child of the instance."}
  - &top {name: top, in: query, schema: {type: integer, minimum: 0, default: 100}, description: The size limit of a page.}
  - &reason {name: reason, in: query, schema: {type: string}, description: A text for the history.}
  - &recursive {name: recursive, in: query, schema: {type: boolean, default: true}, description: "Cover the sub-orchestrations, too."}
  - &undone {name: undone, in: query, schema: {type: string, enum: [redo, keep]}, description: What happens to steps that a saga has undone. Without it such a rewind is refused.}
  - &from {name: from, in: query, schema: {type: string}, description: The number or the name of the step or expired wait to which the run goes back. A step that has succeeded runs again with a new key.}
  - &fromFirst {name: from-first, in: query, schema: {type: string}, description: Go back to the first step with this name.}
  - &fromLast {name: from-last, in: query, schema: {type: string}, description: Go back to the last step with this name.}
  - &fromRelease {name: from-release, in: query, schema: {type: string}, description: Go back to the first step that this release has run.}
  - &withParents {name: with-parents, in: query, schema: {type: boolean, default: false}, description: "Rewind the runs above a sub-orchestration, too."}
  - &runAgain {name: run-again, in: query, schema: &texts {type: array, items: {type: string}}, description: Failed or undone steps that run without waiting for later steps.}
  - &keepFailure {name: keep-failure, in: query, schema: *texts, description: Steps that keep their failure.}
  - &keepResult {name: keep-result, in: query, schema: *texts, description: Steps that keep their result even with another input.}
  - &ignore {name: ignore, in: query, schema: *texts, description: Steps without which the run may go on. They act again if their input changes.}
  - &redo {name: redo, in: query, schema: *texts, description: Steps that have succeeded and run again with new keys.}
  - &deliver {name: deliver, in: query, schema: *texts, description: Events and updates that came after a redone step and are delivered again.}
  - &drop {name: drop, in: query, schema: *texts, description: Events and updates that came after a redone step and are dropped.}
  - &restartWithNewInstanceId {name: restartWithNewInstanceId, in: query, schema: {type: boolean, default: true}, description: Keep the old instance.}
  - &allowRepeats {name: allowRepeats, in: query, schema: {type: boolean, default: false}, description: Accept that steps run again which may have acted. Without it such a restart is refused.}
  - &lastOperationTimeFrom {name: lastOperationTimeFrom, in: query, schema: {type: string, format: date-time}, description: Changed at or after this time.}
  - &lastOperationTimeTo {name: lastOperationTimeTo, in: query, schema: {type: string, format: date-time}, description: Changed before this time.}
  - &fetchState {name: fetchState, in: query, schema: {type: boolean, default: false}, description: Show states.}
  - &op {name: op, in: query, schema: {type: string}, description: The name of the operation. Without it the name is empty.}
  - &input {name: input, in: query, schema: {type: string}, description: The input of a new run as JSON.}
  - &replaceExisting {name: replaceExisting, in: query, schema: {type: string, example: Completed}, description: "Replace an ended instance that has one of these statuses, separated by commas. Its failure and its untaken events are deleted."}
  - &key {name: Idempotency-Key, in: header, schema: {type: string}, description: An ID for the message. For 7 days a repetition has no effect.}
  - &requestId {name: Reprise-Request-Id, in: header, schema: {type: string}, description: 'A unique text of at most 128 bytes. For ten minutes, all requests with the same ID and time take effect once.'}
  - &requestTime {name: Reprise-Request-Time, in: header, schema: {type: string}, description: 'When the request with this ID was first sent, in nanoseconds since 1970.'}
  - &continuation {name: x-ms-continuation-token, in: header, schema: {type: string}, description: From the answer with the page before.}
  - &next {x-ms-continuation-token: {schema: {type: string}, description: Absent on the last page.}}
  - &poll {Location: {schema: {type: string}}, Retry-After: {schema: {type: integer}}}
  - &json {application/json: {schema: {}}}
  - &problem {application/json: {schema: {$ref: "#/components/schemas/Problem"}}}
  - &status {application/json: {schema: {$ref: "#/components/schemas/Status"}}}
  - &links {application/json: {schema: {$ref: "#/components/schemas/Links"}}}
  - &purged {application/json: {schema: {$ref: "#/components/schemas/Purged"}}}
  - &errors
    "400": {description: An argument is wrong., content: *problem}
    "401": {description: The caller is not known., content: *problem}
    "403": {description: The caller lacks the role., content: *problem}
    "413": {description: The body has more than 32 MiB., content: *problem}
    "429":
      description: The cluster is overloaded, or a limit is reached. A start, an event or a signal has had no effect.
      headers:
        Retry-After: {description: The seconds after which to try again., schema: {type: integer}}
      content: *problem
    "503": {description: The cluster cannot answer now. A change may have been made., content: *problem}
    default: {description: Another error., content: *problem}
  - &missing {description: Nothing was found., content: *problem}
  - &failed {description: "The status of a failed instance, if the caller asked for that; otherwise an error.", content: *json}
  - &started
    <<: *errors
    "200": {description: "It ended within the timeout: its output if it completed, and otherwise its status.", content: *json}
    "202": {description: The start is committed., headers: *poll, content: *links}
    "409": {description: The ID is taken., content: *problem}
    "500": *failed
  - &signaled
    <<: *errors
    "202": {description: The request is committed.}
  - &steered
    <<: *signaled
    "404": *missing
    "410": {description: The instance has ended., content: *problem}
  - &previewed
    <<: *errors
    "200": {description: "What the rewind would do, or why it would be refused.", content: {application/json: {schema: {$ref: "#/components/schemas/RewindPreview"}}}}
    "404": *missing
  - &byToken
    <<: *errors
    "200": {description: It is committed., content: *json}
    "410": {description: "The attempt has ended, was canceled, or has a successor.", content: *problem}
    "413": {description: "The progress or the items are too large, or the stream is full.", content: *problem}
  - &token {type: string, description: The token of the attempt. It must be of the task hub.}
  - &entities
    <<: *errors
    "200": {description: A page., headers: *next, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Entity"}}}}}

paths:
  /openapi.json:
    get:
      operationId: describe
      summary: Read this description
      security: []
      responses: {"200": {description: This description., content: *json}}
  /orchestrators/{functionName}:
    post:
      operationId: start
      summary: Start an orchestration
      x-role: operate
      parameters: [*functionName, *taskHub, *connection, *version, *queue, *queueKey, *priority, *timeout, *pollingInterval, *showInput, *showHistory, *showHistoryOutput, *failureIsError]
      requestBody: {content: *json}
      responses: *started
  /orchestrators/{functionName}/{instanceId}:
    post:
      operationId: startWithId
      summary: Start an orchestration with an ID
      description: An instance with this ID gives 409, also after its end, unless replaceExisting names its status.
      x-role: operate
      parameters: [*functionName, *instanceId, *taskHub, *connection, *replaceExisting, *version, *queue, *queueKey, *priority, *timeout, *pollingInterval, *showInput, *showHistory, *showHistoryOutput, *failureIsError]
      requestBody: {content: *json}
      responses: *started
  /orchestrators/{functionName}/{instanceId}/raiseEvent/{eventName}:
    post:
      operationId: startAndRaise
      summary: Raise an event, and start the run if none is open
      x-role: operate
      parameters: [*functionName, *instanceId, *eventName, *taskHub, *connection, *input, *replaceExisting, *version, *queue, *queueKey, *priority, *timeout, *pollingInterval, *failureIsError, *key]
      requestBody: {content: *json}
      responses:
        <<: *started
        "410": {description: The instance has ended., content: *problem}
  /startOnce/{functionName}/{instanceId}:
    post:
      operationId: startOnce
      summary: Start an orchestration, or use its run with this ID
      description: The run is used unless replaceExisting names its status. A run of another orchestrator, with another input, or that retention has deleted gives 409.
      x-role: operate
      parameters: [*functionName, *instanceId, *taskHub, *connection, *replaceExisting, *version, *queue, *queueKey, *priority, *timeout, *pollingInterval, *showInput, *showHistory, *showHistoryOutput, *failureIsError]
      requestBody: {content: *json}
      responses: *started
  /startOnce/{functionName}/{instanceId}/raiseEvent/{eventName}:
    post:
      operationId: startOnceAndRaise
      summary: Raise an event for a run of this orchestrator, and start it if none is open
      x-role: operate
      parameters: [*functionName, *instanceId, *eventName, *taskHub, *connection, *input, *replaceExisting, *version, *queue, *queueKey, *priority, *timeout, *pollingInterval, *failureIsError, *key]
      requestBody: {content: *json}
      responses:
        <<: *started
        "409": {description: The ID belongs to another orchestrator., content: *problem}
        "410": {description: The instance has ended., content: *problem}
  /search:
    get:
      operationId: searchInstances
      summary: List instances by their tags or release, newest first
      x-role: read
      parameters: [*taskHub, *connection, *where, *release, *runtimeStatus, *createdTimeFrom, *createdTimeTo, *instanceIdPrefix, *showInput, *top, *continuation]
      responses:
        <<: *errors
        "200": {description: A page., headers: *next, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Status"}}}}}
  /instances:
    get:
      operationId: listInstances
      summary: List instances, newest first
      x-role: read
      parameters: [*taskHub, *connection, *runtimeStatus, *createdTimeFrom, *createdTimeTo, *instanceIdPrefix, *showInput, *top, *continuation]
      responses:
        <<: *errors
        "200": {description: A page., headers: *next, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Status"}}}}}
    delete:
      operationId: purgeInstances
      summary: Purge the ended instances that match
      x-role: administer
      parameters: [*taskHub, *connection, *runtimeStatus, {<<: *createdTimeFrom, required: true}, *createdTimeTo, *instanceIdPrefix, *where, *release]
      responses:
        <<: *errors
        "200": {description: The purge is done., content: *purged}
        "202": {description: A job goes on with the purge., content: *purged}
        "404": *missing
  /instances/{instanceId}:
    get:
      operationId: getStatus
      summary: Read an instance
      x-role: read
      parameters: [*instanceId, *taskHub, *connection, *showInput, *showHistory, *showHistoryOutput, *failureIsError]
      responses:
        <<: *errors
        "200": {description: It has ended., content: *status}
        "202": {description: It has not ended., headers: *poll, content: *status}
        "404": *missing
        "500": *failed
    delete:
      operationId: purge
      summary: Purge an ended instance
      x-role: administer
      parameters: [*instanceId, *taskHub, *connection]
      responses:
        <<: *errors
        "200": {description: The purge is done., content: *purged}
        "404": *missing
        "409": {description: "The instance has not ended, or has steps to check.", content: *problem}
  /instances/{instanceId}/streams:
    get:
      operationId: listStreams
      summary: List the streams of an instance
      x-role: read
      parameters: [*instanceId, *taskHub, *connection]
      responses:
        <<: *errors
        "200": {description: "The streams, by name.", content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Stream"}}}}}
        "404": *missing
  /instances/{instanceId}/streams/{streamName}:
    get:
      operationId: readStream
      summary: Follow a stream until its instance ends
      x-role: read
      parameters:
        - *instanceId
        - {name: streamName, in: path, required: true, schema: {type: string}, description: The name of the stream.}
        - *taskHub
        - *connection
        - {name: after, in: query, schema: {type: string}, description: Begin behind the event with this ID.}
        - {name: final, in: query, schema: {type: boolean, default: false}, description: Hold each item back until it cannot be retracted.}
        - {name: Last-Event-ID, in: header, schema: {type: string}, description: Replaces the parameter after.}
      responses:
        <<: *errors
        "200": {description: "The server-sent events item, retract, end and failed.", content: {text/event-stream: {schema: {type: string}}}}
        "204": {description: Last-Event-ID is that of the event end.}
        "404": *missing
  /instances/{instanceId}/raiseEvent/{eventName}:
    post:
      operationId: raiseEvent
      summary: Raise an event
      x-role: operate
      parameters: [*instanceId, *eventName, *taskHub, *connection, *key]
      requestBody: {content: *json}
      responses: *steered
  /instances/{instanceId}/terminate:
    post:
      operationId: terminate
      summary: Terminate an instance
      x-role: operate
      parameters: [*instanceId, *taskHub, *connection, *reason, *recursive]
      responses: *steered
  /instances/{instanceId}/suspend:
    post:
      operationId: suspend
      summary: Suspend an instance
      x-role: operate
      parameters: [*instanceId, *taskHub, *connection, *reason, *recursive]
      responses: *steered
  /instances/{instanceId}/resume:
    post:
      operationId: resume
      summary: Resume an instance
      x-role: operate
      parameters: [*instanceId, *taskHub, *connection, *reason]
      responses:
        <<: *steered
        "409": {description: It is suspended only with an ancestor., content: *problem}
  /instances/{instanceId}/rewind:
    post:
      operationId: rewind
      summary: Rewind an instance to its failure or to a step, or decide for a rewound one
      description: The run parks before it would repeat or replace a step that has acted. An unknown parameter gives 400.
      x-role: operate
      parameters: [*instanceId, *taskHub, *connection, *reason, *undone, *from, *fromFirst, *fromLast, *fromRelease, *withParents, *runAgain, *keepFailure, *keepResult, *ignore, *redo, *deliver, *drop]
      responses: *steered
    get:
      operationId: previewRewind
      summary: Read the plan of a rewind
      x-role: read
      parameters: [*instanceId, *taskHub, *connection, *undone, *from, *fromFirst, *fromLast, *fromRelease, *withParents, *runAgain, *keepFailure, *keepResult, *ignore, *redo, *deliver, *drop]
      responses: *previewed
  /instances/{instanceId}/restart:
    post:
      operationId: restart
      summary: Start an instance again with its input
      x-role: operate
      parameters: [*instanceId, *taskHub, *connection, *requestId, *requestTime, *allowRepeats, *restartWithNewInstanceId, *timeout, *pollingInterval, *showInput, *showHistory, *showHistoryOutput, *failureIsError]
      responses: *started
  /activities/heartbeat:
    post:
      operationId: heartbeat
      summary: Report that an attempt is alive, and learn whether it is canceled
      x-role: work
      parameters: [*taskHub]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [token]
              additionalProperties: false
              properties:
                token: *token
                progress: {description: "Any JSON value, for the next attempt. Without it, the saved progress stays."}
      responses: *byToken
  /activities/streams:
    post:
      operationId: writeStream
      summary: Add items of an attempt to a stream
      x-role: work
      parameters: [*taskHub]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [token, stream, index, items]
              additionalProperties: false
              properties:
                token: *token
                stream: {type: string}
                index: {type: integer, format: int64, minimum: 0, description: "How many items the attempt has written before, to all its streams."}
                items: {type: array, items: {description: Any JSON value.}}
      responses:
        <<: *byToken
        "409": {description: "The index leaves a gap, or other items are there.", content: *problem}
  /releases/{release}/withdrawal:
    post:
      operationId: withdrawRelease
      summary: Take all work from a release of the Go workers
      x-role: operate
      parameters: &ofRelease [{name: release, in: path, required: true, schema: {type: string}, description: The name of the release.}, *taskHub]
      responses: &released
        <<: *signaled
        "404": {description: The task hub does not know the release., content: *problem}
    delete:
      operationId: readmitRelease
      summary: Let a withdrawn release take work again
      x-role: operate
      parameters: *ofRelease
      responses: *released
  /releases/{release}/move:
    post:
      operationId: moveRuns
      summary: Withdraw a release, and let others take its runs
      x-role: operate
      parameters: *ofRelease
      responses: *released
  /entities:
    get:
      operationId: listEntities
      summary: List all entities
      x-role: read
      parameters: [*taskHub, *connection, *lastOperationTimeFrom, *lastOperationTimeTo, *fetchState, *top, *continuation]
      responses: *entities
  /entities/{entityName}:
    get:
      operationId: listEntitiesByName
      summary: List the entities with a name
      x-role: read
      parameters: [*entityName, *taskHub, *connection, *lastOperationTimeFrom, *lastOperationTimeTo, *fetchState, *top, *continuation]
      responses: *entities
  /entities/{entityName}/{entityKey}:
    get:
      operationId: getEntity
      summary: Read an entity
      x-role: read
      parameters: [*entityName, *entityKey, *taskHub, *connection]
      responses:
        <<: *errors
        "200": {description: Its state., content: *json}
        "404": *missing
    post:
      operationId: signalEntity
      summary: Signal an entity
      x-role: operate
      parameters: [*entityName, *entityKey, *taskHub, *connection, *op, *key]
      requestBody: {content: {<<: *json, text/plain: {schema: {type: string}}}}
      responses: *signaled
    delete:
      operationId: deleteEntity
      summary: Signal the operation delete
      x-role: operate
      parameters: [*entityName, *entityKey, *taskHub, *connection, *key]
      responses: *signaled
  /unhandled:
    get:
      operationId: listUnhandled
      summary: List steps to check, unread and dropped events, and failed signals
      x-role: read
      parameters:
        - *taskHub
        - *connection
        - &unhandledKind {name: kind, in: query, description: "Any of check, unread, event and signal, with commas.", schema: {type: string}}
        - {name: instanceId, in: query, description: The ID of one orchestration or entity., schema: {type: string}}
        - {name: instanceIdPrefix, in: query, description: How the IDs begin., schema: {type: string}}
        - {name: until, in: query, description: The latest time of an item., schema: {type: string, format: date-time}}
        - *continuation
      responses:
        <<: *errors
        "200":
          description: A page, which may be empty. The header x-ms-continuation-token asks for the next one.
          content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Unhandled"}}}}
    delete:
      operationId: dismissUnhandled
      summary: Dismiss the unhandled items of one ID
      x-role: operate
      parameters:
        - *taskHub
        - *connection
        - *unhandledKind
        - {name: instanceId, in: query, required: true, description: The ID of an orchestration or an entity., schema: {type: string}}
        - {name: until, in: query, required: true, description: The time of the newest item that you have dealt with., schema: {type: string, format: date-time}}
      responses:
        <<: *errors
        "204": {description: "They are dismissed, or there were none."}

components:
  securitySchemes:
    bearer: {type: http, scheme: bearer}
    code: {type: apiKey, in: query, name: code}
  schemas:
    RuntimeStatus: {type: string, enum: [Pending, Running, Suspended, ContinuedAsNew, Completed, Failed, Canceled, Terminated]}
    Problem:
      type: object
      properties:
        code: {type: string, description: "The kind of error, for programs."}
        message: {type: string}
        reason: {type: string, description: The same as code.}
    RewindPreview:
      type: object
      properties:
        refusal: {type: string, description: Absent if the rewind is possible.}
        consequences: *texts
        incomplete: {type: boolean, description: More may run again than the plan says.}
        plan: {$ref: "#/components/schemas/Plan"}
    Plan:
      type: object
      description: Its codes are stable. Later releases may add more.
      properties:
        guarded: {type: boolean, description: True for every rewind.}
        stage: {type: string, description: "proposed, claiming or parked."}
        point: {type: string, example: failed-step}
        from: {type: integer, description: The step to which the run goes back.}
        uncancels: {type: boolean, description: The run would forget its cancellation.}
        stops: {type: boolean, description: "The run has not ended, and is stopped first."}
        keepOnly: {type: boolean, description: "Steps were undone, and they can only be kept, not redone."}
        steps: {type: array, items: {$ref: "#/components/schemas/PlannedStep"}}
        moreSteps: {type: integer}
        recorded: {type: boolean, description: The history of the parked run has a step that is held back. Other code cannot change it.}
        objections: {<<: *texts, description: Why the rewind is refused.}
        unused: {type: array, description: Decisions that apply to no step., items: {type: object, properties: {choice: {type: string}, step: {type: string}}}}
    PlannedStep:
      type: object
      properties:
        instanceId: {type: string}
        number: {type: integer, description: It is -1 for a new step.}
        kind: {type: string, example: activity}
        name: {type: string, description: The name for a decision.}
        target: {type: string, description: The child or the receiver.}
        before: {type: string, example: failed}
        failure: {type: string}
        after: {type: integer, description: The failed step that it has followed.}
        plan: {type: string, description: "keep, run, drop or decide."}
        reason: {type: string, example: same-key}
        awaits: {type: integer, description: The first step that must be settled before it runs.}
        choices: {<<: *texts, description: The parameters that would change its plan.}
        mayBeFrom: {type: boolean}
        input: {description: The old input if the code asks with another.}
        newInput: {}
        excerpt: {type: boolean, description: The inputs have only the part around the first difference.}
        newTarget: {type: string}
    Links:
      type: object
      properties:
        id: {type: string}
        statusQueryGetUri: {type: string}
        sendEventPostUri: {type: string}
        terminatePostUri: {type: string}
        purgeHistoryDeleteUri: {type: string}
        restartPostUri: {type: string}
        suspendPostUri: {type: string}
        resumePostUri: {type: string}
    Status:
      type: object
      properties:
        name: {type: string}
        instanceId: {type: string}
        runtimeStatus: {$ref: "#/components/schemas/RuntimeStatus"}
        input: {description: Any JSON value.}
        customStatus: {description: Any JSON value.}
        output: {description: Any JSON value.}
        createdTime: {type: string, format: date-time}
        lastUpdatedTime: {type: string, format: date-time}
        historyEvents: {type: array, items: {$ref: "#/components/schemas/Event"}}
        tags: {type: object, additionalProperties: {type: string}, description: Only in the answer of a search.}
        forkOf: {type: string, description: The instance from which this one was forked.}
        release: {type: string, description: The named release of your code that ran the orchestrator last.}
        otherReleases: {type: array, items: {type: string}, description: "Those that have run its activities, its children or earlier turns."}
        batches:
          description: The progress of its batches, while it waits for one and after its end. The operation ListBatches describes the fields.
          type: array
          items: {type: object}
        batchesError: {type: string, description: Why its batches could not be read.}
        toCheck:
          description: Steps whose effect a person must check. A last item with "more" counts the rest.
          type: array
          items:
            type: object
            properties:
              step: {type: string}
              taskId: {type: integer}
              cause: {type: string}
              executionId: {type: string}
              more: {type: integer}
              time: {type: string, format: date-time, description: When the status began to list it.}
              key: {type: string, description: The idempotency key of an activity.}
        untaken:
          description: The oldest events and updates that the code has not taken. A last item with "more" counts the rest.
          type: array
          items:
            type: object
            properties:
              name: {type: string}
              update: {type: boolean}
              arrived: {type: string, format: date-time}
              bytes: {type: integer}
              more: {type: integer}
              skipped: {type: string}
              replaced: {type: boolean, description: It came to an earlier run that a start has replaced.}
    Event:
      type: object
      properties:
        EventType: {type: string}
        Timestamp: {type: string, format: date-time}
        ScheduledTime: {type: string, format: date-time}
        FireAt: {type: string, format: date-time}
        FunctionName: {type: string}
        Name: {type: string}
        OrchestrationStatus: {$ref: "#/components/schemas/RuntimeStatus"}
        Input: {description: Any JSON value.}
        Result: {description: Any JSON value.}
        Reason: {type: string}
        Details: {type: string}
        Removed: {type: array, items: {$ref: "#/components/schemas/Event"}, description: The events that a rewind has taken out of the history.}
    Purged:
      type: object
      properties:
        instancesDeleted: {type: integer, format: int64}
        jobId: {type: string}
    Stream:
      type: object
      properties:
        name: {type: string}
        items: {type: integer, format: int64}
        bytes: {type: integer, format: int64}
        openWriters: {type: integer, format: int64}
    Unhandled:
      type: object
      properties:
        kind: {type: string, enum: [check, unread, event, signal]}
        instanceId: {type: string}
        name: {type: string, description: "Of the step, the event or the operation."}
        time: {type: string, format: date-time}
        input: {description: Any JSON value.}
        inputBytes: {type: integer}
        inputCut: {type: boolean, description: The item lacks some or all of its input.}
        reason: {type: string}
        code: {type: string, description: That of the error of a signal.}
        more: {type: integer, description: The item stands for so many that their run only counts.}
    Entity:
      type: object
      properties:
        entityId: {type: object, properties: {name: {type: string}, key: {type: string}}}
        lastOperationTime: {type: string, format: date-time}
        state: {description: Any JSON value.}
