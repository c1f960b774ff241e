/*-------------------------------------------------------------------------
 *
 * wires.c
 *      Which wire a section of the configuration means.
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "dcs/wire.h"

static const struct
{
	const char *section;
	const Wire *wire;
} wires[] = {
	{ "consul", &consul_wire },			{ "etcd", &etcd2_wire },
	{ "etcd3", &etcd3_wire },			{ "exhibitor", &zookeeper_wire },
	{ "kubernetes", &kubernetes_wire }, { "raft", &etcd3_wire },
	{ "zookeeper", &zookeeper_wire },
};

/* The one that speaks to such a store; NULL: there is none. */
const Wire *
wire_of_section(const char *section)
{
	for (size_t i = 0; i < sizeof(wires) / sizeof(wires[0]); i++)
		if (strcmp(wires[i].section, section) == 0)
			return wires[i].wire;
	return NULL;
}

/* The one that a link uses; NULL: there is none. */
const Wire *
wire_of(const DcsConfig *config)
{
	const Wire *wire = wire_of_section(config->driver);

	return wire != NULL && config->finds_hosts ? &finder_wire : wire;
}
