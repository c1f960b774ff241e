/*-------------------------------------------------------------------------
 *
 * setting_table.h
 *      The description of a setting; the rows are in setting_table.c.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CONFIG_SETTING_TABLE_H
#define PATRONI_CONFIG_SETTING_TABLE_H

#include "cluster/fields.h"

#define NO_LIMIT 2147483647.0

typedef enum KeyKind
{
	KEY_SECTION, /* a map whose keys have rows */
	KEY_NAMED,	 /* a map of sections with the same rows */
	KEY_MAP,	 /* a map of any keys */
	KEY_PARAMETERS,
	KEY_SLOTS,
	KEY_LIST,
	KEY_HBA, /* a list of lines of pg_hba.conf */
	KEY_LIST_OR_TEXT,
	KEY_OPTIONS, /* options of a program, as a list or a map */
	KEY_TEXT,	 /* any scalar */
	KEY_PATH,	 /* likewise; made absolute when it is read */
	KEY_COMMAND,
	KEY_BOOL,
	KEY_INT,
	KEY_REAL,
	KEY_ENUM,
	KEY_BOOL_OR_ENUM, /* the first two values stand for false and true */
	KEY_ANY,
} KeyKind;

/* A setting that is accepted but has no effect. */
typedef struct SettingIdle
{
	const char *usual;	 /* "a|b": values that need no warning, or NULL */
	const char *instead; /* what happens instead, or NULL */
	bool is_always_on;	 /* a retired switch, for which only "off" needs a warning */
} SettingIdle;

/* Markdown for the manual.  "type" and "initial" override what follows from the row. */
typedef struct SettingDoc
{
	const char *description;
	const char *type;
	const char *initial;
} SettingDoc;

typedef struct Setting
{
	const char *section; /* dotted; "" is the top of the file, "dcs" the dynamic configuration */
	const char *name;
	const char *const *old_names; /* ends with NULL; NULL if there are none */
	const char *initial;		  /* the default, as it would be written; NULL: none, or computed */
	const char *values;			  /* "a|b" of an enum, in the order of its C type */
	const char *unit;			  /* "s", "B" or NULL; the field of a time holds milliseconds */
	double minimum;				  /* a number outside this range is invalid */
	double maximum;
	short at_least; /* unless 0, a valid integer is adjusted to these bounds with a warning */
	short at_most;
	KeyKind kind : 8;
	enum
	{
		SCOPE_OF_SECTION,
		SCOPE_FILE, /* ignored in the dynamic configuration */
		SCOPE_DCS,	/* ignored in the file */
	} scope : 2;
	enum
	{
		CHANGE_RELOAD,
		CHANGE_RESTART,
		CHANGE_DCS_RESTART,
		CHANGE_BOTH_RELOADS, /* of the supervisor and of patroni_store */
		CHANGE_BOOTSTRAP,
		CHANGE_NEXT_COMMAND,
	} change : 3;
	enum
	{
		VARIABLE_NONE,
		VARIABLE_OWN_SECTION, /* there is PATRONI_<SECTION>_<NAME> */
		VARIABLE_ANY_DCS,	  /* the same for each external DCS, as in Patroni */
	} variable : 2;
	enum
	{
		TARGET_DOCUMENT,
		TARGET_SETTINGS,   /* "field" is in Settings */
		TARGET_SECTION,	   /* "field" is in the struct passed to section_read() */
		TARGET_DCS_OPTION, /* a member of Settings.dcs_options */
	} target : 2;
	bool accepts_unit : 1;
	bool is_required : 1;
	bool is_strict : 1; /* a value that cannot be read is an error even for a running member */
	const Field *field;
	const Field *ha_field; /* the same value in HaSettings, or NULL */
	const SettingIdle *idle;
	const SettingDoc *doc;
} Setting;

/* Ends with a row whose name is NULL. */
extern const Setting setting_table[];

#endif /* PATRONI_CONFIG_SETTING_TABLE_H */
