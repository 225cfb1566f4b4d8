"""Reports which records an application has finished, for `tidemark lines` and `tidemark why`.

Use `tidemark_reporter.confluent.Consumer` or `tidemark_reporter.aio.AIOKafkaConsumer` in place of the client's class,
and do the work on each record inside `with consumer.handling(record):`.

`_progress` decides what is unfinished in one partition, and has no clock, lock or I/O. `_tracker` holds those of one
consumer under one lock, which nobody keeps during I/O. `_writer` commits the reports under the group's companion, from
a thread and connections of its own.
"""
