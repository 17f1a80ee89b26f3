// Package leader runs the instances of one partition while this node leads it.
//
// This package is not for users, and may change in any release. Run a node with package embedded,
// and set [Limits] in its cluster.Config.
//
// One loop owns the partition's memory. It takes inputs, such as requests, results of
// activities and messages from other partitions, and gives instances their turns. What it
// writes goes to the partition's log, one entry at a time. Effects leave only after their
// entry was applied: answers to callers, attempts of activities, messages to other
// partitions.
//
// Work that blocks runs outside the loop and comes back as an input: episodes, reads of
// histories, activities.
//
// The memory ends with the leadership. The next leader finds everything that it needs in
// the applied state, so failover needs no code of its own.
//
// Start with loop.go, which has the parts of the loop, and chores.go, which has the order of its work.
//
// # Files
//
// Package internal/state reads and caches the rows. The rest is here:
//
//   - What a node sees: leader.go, config.go, contracts.go, errors.go
//   - The loop: loop.go, chores.go, base.go, inputs.go, callbacks.go, misfit.go
//   - Entries of the log: store.go, entry.go, gather.go, gatherworkers.go, propose.go, release.go, tempo.go,
//     oversized.go, staging.go
//   - All requests: request.go, validate.go, answers.go, receipts.go, largerequests.go
//   - Starts and messages: start.go, usedids.go, mismatch.go, send.go, nextrun.go, raise.go, eventbytes.go, looks.go, updates.go,
//     refusals.go, replies.go, queries.go
//   - Requests of operators: cancel.go, terminate.go, suspend.go, restart.go, rewind.go, guard.go, kept.go, fork.go,
//     repair.go, letfail.go, tag.go, tocheck.go, forecast.go, strayturns.go, largerewinds.go
//   - Reading one instance: readers.go, payloadreads.go, status.go, history.go, timeline.go, waiters.go,
//     watch.go, sentstarts.go
//   - Why an instance waits: causes.go, retrycauses.go, untaken.go, attempts.go, queuereports.go
//   - Lists, counts and traces: list.go, lister.go, indexer.go, groups.go, overview.go, hubcounts.go, trends.go, recall.go,
//     workload.go, workcounts.go, tracer.go
//   - Instances in memory: instances.go, inbox.go, arrivalorder.go, backlog.go, footprint.go, payloadcache.go, claims.go, memorylines.go,
//     outputs.go
//   - Whose turn is next: runnable.go, readylist.go, turnqueues.go, pace.go, workerlines.go
//   - Running a turn: episodes.go, replays.go, turns.go, early.go, turnsize.go, untried.go, revivals.go
//   - Parked instances: parking.go, trials.go, workers.go, stuck.go, abandonedepisodes.go, endsprocess.go
//   - Activities: activities.go, scheduled.go, results.go, tokens.go, heartbeats.go, activitylimits.go,
//     attemptrecords.go, releasenames.go, abandoned.go, graces.go, taskcancel.go, idle.go
//   - Activities that wait: activityqueue.go, waitingqueues.go, diskqueues.go, servequeues.go,
//     waitinginputs.go, heldactivities.go
//   - Activities across crashes: activityrecovery.go, latesurvey.go, notbegun.go, atmostonce.go,
//     holdintents.go, losses.go, suspects.go, repairwaits.go
//   - Timers: timers.go, latetimers.go
//   - Entities: entities.go, entityinbox.go, entityruns.go, entitywaits.go, entityreleases.go,
//     failedsignals.go, unhandled.go
//   - Requests to entities: signals.go, entitycalls.go, entityreads.go, entitydetail.go
//   - Messages between instances: lanes.go, outlane.go, inlane.go, locallane.go, delivery.go, trimlanes.go
//   - Queues: places.go, idleplaces.go, tentative.go, queueowners.go, queuerequests.go
//   - What an orchestrator declares for its starts: setup.go, placecheck.go, declaredqueues.go
//   - Asking a limiter: permits.go, permitqueues.go, permitdemands.go, permitgrants.go, permitreports.go, permitstandby.go
//   - Owning a limiter: limiters.go, limitergrants.go, limiterturns.go, limiterstandby.go, limitersweep.go,
//     limiterrequests.go
//   - Streams: streampublish.go, streamwrites.go, tokenwrites.go, streamreads.go, streamtails.go
//   - Blobs: blobs.go
//   - Overload: admission.go, overload.go, strain.go, backpressure.go, overrun.go, fullentities.go, space.go
//   - Deletion: purge.go, purger.go, sweeper.go, retention.go, schedules.go, archives.go, expiry.go, emptyhub.go,
//     hubdeletion.go, bulkpurges.go
//   - Backup and restore: cuts.go, freeze.go, pause.go
package leader
