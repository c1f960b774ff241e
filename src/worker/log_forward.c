/*-------------------------------------------------------------------------
 *
 * log_forward.c
 *      Copies what the worker writes to the server's log to the supervisor's log.
 *
 * The server calls emit_log_hook for each message that passes log_min_messages
 * (EmitErrorReport() in elog.c).  The hook only queues the message, because it
 * can run in the middle of any work on the channel.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "worker/log_forward.h"

#include <unistd.h>

#include "node/log_relay.h"

static LogRelay relay;
static emit_log_hook_type previous_hook;

static int
level_of(int elevel)
{
	if (elevel < LOG)
		return 0;
	if (elevel < WARNING)
		return 1;
	return elevel < ERROR ? 2 : 3;
}

static void
queue_message(ErrorData *error)
{
	char stderr_id[LOG_RELAY_FILE_ID_MAX] = "";

	if (previous_hook != NULL)
		previous_hook(error);
	if (error->output_to_server && (Log_destination & LOG_DESTINATION_STDERR) != 0)
		log_relay_file_id(STDERR_FILENO, stderr_id);
	log_relay_add(&relay, level_of(error->elevel), error->message, error->detail, error->hint,
				  stderr_id);
}

void
log_forward_start(void)
{
	previous_hook = emit_log_hook;
	emit_log_hook = queue_message;
}

void
log_forward_send(Worker *worker)
{
	while (worker->end.is_connected && !channel_wants_write(worker->channel))
	{
		json_t *message = log_relay_next(&relay);

		if (message == NULL)
			break;
		worker_end_send(&worker->end, message, NULL);
	}
}
