/*-------------------------------------------------------------------------
 *
 * name_index.h
 *      Finds an element of an array by name, in constant time.
 *
 * The elements must begin with their name, as a NUL-terminated character
 * array.  The index is built on demand and follows elements that are appended;
 * after any other change of the names, call name_index_clear().  A zeroed
 * NameIndex is empty.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CLUSTER_NAME_INDEX_H
#define PATRONI_CLUSTER_NAME_INDEX_H

#include <stddef.h>
#include <stdint.h>

#define NAME_HASH_START UINT64_C(14695981039346656037)

typedef struct NameIndex
{
	int *buckets;  /* owned; position in the array + 1, or 0 if free */
	int n_buckets; /* a power of two, or 0 */
	int n_indexed; /* leading elements of the array that are in the buckets */
} NameIndex;

/*
 * The first of "count" elements of "size" bytes that has this name, or NULL.
 * Cannot fail: a short array, or any array if out of memory, is scanned.
 */
extern void *name_index_find(NameIndex *index, const void *array, int count, size_t size,
							 const char *name);

/* Free the index's memory and make it empty. */
extern void name_index_clear(NameIndex *index);

/* Add a string and its terminator to an FNV-1a hash that began with NAME_HASH_START. */
extern uint64_t name_hash(uint64_t hash, const char *name);

#endif /* PATRONI_CLUSTER_NAME_INDEX_H */
