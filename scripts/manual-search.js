/*
 * manual-search.js: ranks the sections of the HTML manual for a query.
 *
 * Sphinx's own search lists whole pages, mostly in alphabetical order.  It ignores numbers such
 * as an SQLSTATE, and shows no excerpts without a web server.  Search and Stemmer are Sphinx's;
 * SECTIONS is written by manual.py.  A section's "texts" are its paragraphs, commands and table
 * rows, its "labels" are the texts of the links that lead to it, and its "phrases" are its entries
 * in docs/search-terms.txt.
 */
"use strict";

/** @typedef {{text: string, terms: string[], counts: Map<string, number>, sequence: string}} Field */
/** @typedef {{term: string, weight: number}} Choice */

(() => {
	const MAX_RESULTS = 20;
	const EXCERPT_WORDS = 50;

	/* What each kind of match adds to a section's BM25 score. */
	const TEXT_WEIGHT = 1.5;
	const PAIR_WEIGHT = 0.5;
	const QUOTE_WEIGHT = 1;
	const HEADING_WEIGHT = 0.7;
	const TASK_WEIGHT = 1;
	const LABEL_WEIGHT = 0.5;
	/* A related word counts for this share of the word that was asked for. */
	const RELATED_WEIGHT = 0.6;
	/* The rarest word of a question is often incidental, so rarity counts less than in BM25. */
	const RARITY_EXPONENT = 0.5;
	const SPECIAL_WEIGHT = 0.7;
	const RELEASE_NOTES_WEIGHT = 0.4;
	/* the parameters of BM25 */
	const K1 = 1.2;
	const B = 0.75;

	/* These pages repeat the words of the general ones, and count less unless the query names their subject. */
	const SPECIAL_PAGES = Object.entries({
		"citus": /citus|shard|coordinator|worker/,
		"migrate-from-patroni": /migrat|differ|compat|ansible|autobase/,
		"move-in": /migrat|logical|rds/,
		"multisite": /site|cent(er|re)|region|zone|\bd[cr]s?\b|standby (cluster|leader)/,
		"overview": /patroni_bgw|compar|limit|licen|perform|benchmark|overhead|demo/,
		"reference/commands": /ctl|--/,
		"reference/copies": /table|database|cop(y|ies)|drop/,
		"reference/health": /health|check|_/,
		"reference/kubernetes": /kube|k8s|pod|operator|helm|openshift/,
		"reference/manual-upgrade": /upgrad/,
		"reference/metrics": /metric|prometheus|patroni_/,
		"reference/operating-system": /\bos\b|operating|collation|libc|debian|ubuntu/,
		"reference/sql": /\bsql|view|function|patroni\./,
		"restore": /restor|pitr|recover|backup|snapshot|staging|clon/,
	});

	const IGNORED = new Set(("a about although an and any are as at be been being but by can could did do does for from get goes " +
		"happens has have how i if in into is it its me my of on or our possible s should so than that the their there this " +
		"to via vs was way we what when where which why will with would you your").split(" "));

	/** @type {[RegExp, string][]} Other spellings of one word. */
	const SPELLINGS = [
		[/\b(can ?not|unable to|\w+n['’]t)\b/g, "not"],
		[/\b(fail|switch)(?:s|es|ed|ing)?[ -](over|back)\b/g, "$1$2"],
		[/\bdata[ -]?cent(er|re)s?\b/g, "site"],
		[/\b(virtual|floating) ip\b/g, "vip"],
		[/\boperating system\b/g, "os"],
		[/\bby hand\b/g, "manual"],
		[/\bturn(s|ed|ing)? on\b/g, "enable"],
		[/\bturn(s|ed|ing)? off\b/g, "disable"],
		[/\bshut(s|ting)? down\b/g, "shutdown"],
		[/\bset(ting)? up\b/g, "setup"],
		[/\bback(ing)? up\b/g, "backup"],
		[/\b(patroni|main)\.ya?ml\b/g, "configuration file"],
		[/\btime[sd]? out\b/g, "timeout"],
		[/\bpgdata\b/g, "data directory"],
		[/\breadonly\b/g, "read only"],
	];

	/* The words of each group count as its first. */
	const SYNONYMS = [
		"primary master leader", "standby replica slave secondary", "site dc", "member node",
		"tls ssl", "certificate cert", "postgresql postgres", "patroni_ctl patronictl", "kubernetes k8s",
		"configuration config", "database db", "synchronous sync", "asynchronous async", "two 2", "three 3",
		"parameter param guc", "directory dir folder", "add adding added", "former old", "remove delete",
		"reinitialize reinit resync reclone", "authentication auth", "automatic auto", "pg_wal pg_xlog",
		"choose chosen", "lose lost loss", "keep kept", "rewind rewound", "write written", "overwrite overwritten",
		"create creation", "recover recovery", "fail failure", "verify verification", "yaml yml",
		"etcd etcdserver",
	];

	/* A word also finds the others of its groups. */
	const RELATED = [
		"dcs etcd", "dcs consul", "dcs zookeeper", "etcd etcd3", "patroni supervisor", "member host server instance machine",
		"role user account", "move migrate relocate", "change modify edit update alter", "upgrade update patch",
		"parameter setting option", "remove drop uninstall decommission wipe clean purge", "stop shutdown",
		"restart reboot", "hang stuck stall block frozen freeze", "slow long delay", "fast faster speed quick",
		"large big huge", "down offline unavailable unreachable dead outage", "fail error broken",
		"refuse reject denied", "permission privilege grant", "password credential secret",
		"choose select elect pick", "prefer priority", "clone basebackup rebuild reinitialize", "create build add",
		"bootstrap initialize initdb", "callback hook script", "alert notification notify email",
		"proxy haproxy balancer lb", "pgbouncer pooler pool", "api rest restapi endpoint curl http", "tls https encrypt",
		"pause maintenance", "disable prevent avoid never", "not no never without", "disk volume storage space",
		"grow increase accumulate fill", "raise increase", "lower reduce decrease", "lag behind delay",
		"multiple several second many", "single one standalone", "same share", "different another other separate",
		"mismatch differ", "damaged corrupt", "location path directory", "address ip", "client application app",
		"session connection", "close disconnect drop terminate", "state status", "check test verify validate",
		"find show list see know", "need require necessary", "rejoin join follow", "witness arbiter",
		"site region zone dr", "container docker", "systemd systemctl service unit", "own custom",
		"renew rotate expire", "switchover switch", "ui gui dashboard", "limit maximum", "cause reason trigger",
		"replication streaming", "precedence priority override", "commit transaction", "recommended choose best",
	];

	/** @type {(numbers: number[]) => number} */
	const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);
	const stemmer = new Stemmer();
	const firstStems = new Map(SYNONYMS.flatMap((group) =>
		group.split(" ").map((word) => stemmer.stemWord(word)).map((stem, _, all) => [stem, all[0]])));
	/** @type {Map<string, string>} */
	const stems = new Map();

	/** @param {string} word */
	function termOf(word) {
		const stem = stems.get(word) ?? stemmer.stemWord(word);

		stems.set(word, stem);
		return firstStems.get(stem) ?? stem;
	}

	/** @param {string} text */
	function wordsOf(text) {
		const spelled = SPELLINGS.reduce((result, [pattern, word]) => result.replace(pattern, word), text.toLowerCase());

		return (spelled.match(/\w+/g) ?? []).filter((word) => !IGNORED.has(word));
	}

	/* A text with its terms in order, and their counts.  The parts of a name such as pg_rewind count as related words. */
	/** @type {(text: string) => Field} */
	function analyze(text) {
		const words = wordsOf(text);
		const terms = words.map(termOf);
		const parts = words.filter((word) => word.includes("_")).flatMap((word) => word.split("_"));
		const counts = new Map(parts.map((part) => [termOf(part), RELATED_WEIGHT]));

		for (const term of terms)
			counts.set(term, (counts.get(term) ?? 0) + 1);
		return { text, terms, counts, sequence: ` ${terms.join(" ")} ` };
	}

	const groups = RELATED.map((group) => group.split(" ").map(termOf));
	const sections = SECTIONS.map(({ url, page, heading, texts, labels, phrases }) => ({
		url,
		page: analyze(page),
		heading: analyze(heading),
		texts: texts.map(analyze),
		titles: [heading, ...phrases].map(analyze),
		labels: analyze([...labels, ...phrases].join(" | ")),
		all: analyze([heading, ...phrases, ...texts].join(" | ")),
	}));
	const meanLength = sum(sections.map(({ all }) => all.terms.length)) / sections.length;

	/** @param {string} term */
	function rarityOf(term) {
		const n = sections.filter(({ all }) => all.counts.has(term)).length;

		return Math.log(1 + (sections.length - n + 0.5) / (n + 0.5)) ** RARITY_EXPONENT;
	}

	/* For each term of the query, the terms that can stand for it, with their weights.  The term itself is first. */
	/** @type {(terms: string[]) => Choice[][]} */
	function expand(terms) {
		return [...new Set(terms)].map((term) => {
			const weight = rarityOf(term);
			const related = groups.filter((group) => group.includes(term)).flat().filter((other) => !terms.includes(other));

			return [{ term, weight }, ...related.map((other) => ({ term: other, weight: RELATED_WEIGHT * Math.min(weight, rarityOf(other)) }))];
		});
	}

	/* A section's score for the query, and the text to show with it. */
	/** @type {(section: typeof sections[number], query: Field, wanted: Choice[][]) => {excerpt: string, score: number}} */
	function judge(section, query, wanted) {
		const { page, heading, titles, labels, texts, all } = section;
		/** @type {(amountOf: (term: string) => number) => number} */
		const total = (amountOf) => sum(wanted.map((choices) => Math.max(...choices.map(({ term, weight }) => weight * amountOf(term)))));
		/** @type {(...fields: Field[]) => number} */
		const match = (...fields) => total((term) => Math.min(1, Math.max(...fields.map(({ counts }) => counts.get(term) ?? 0))));
		/** @param {string} term */
		const weightOf = (term) => wanted.find(([first]) => first.term === term)?.[0].weight ?? 0;

		/* Words count more in the order of the query, and most if all are, as in a pasted message. */
		/** @param {Field} field */
		function order(field) {
			const pairs = query.terms.slice(1).map((term, i) => [query.terms[i], term]);
			const found = pairs.filter((pair) => field.sequence.includes(` ${pair.join(" ")} `));

			return PAIR_WEIGHT * sum(found.flat().map(weightOf)) / 2 +
				(pairs.length > 1 && field.sequence.includes(query.sequence) ? QUOTE_WEIGHT * match(field) : 0);
		}

		const bm25 = total((term) => {
			const n = all.counts.get(term) ?? 0;

			return n * (K1 + 1) / (n + K1 * (1 - B + B * all.terms.length / meanLength));
		});
		/* Each text is read with its headings, so that one row of a long table can win. */
		const scores = texts.map((text) => TEXT_WEIGHT * match(text, heading, page) + order(text));
		const best = Math.max(0, ...scores);
		/* A heading or phrase names the task to the degree that its words were asked for. */
		/** @param {Field} title */
		const asked = ({ terms }) => terms.filter((term) => wanted.flat().some((choice) => choice.term === term)).length / (terms.length + 1);
		const bestTitle = Math.max(...titles.map((title) => (HEADING_WEIGHT + TASK_WEIGHT * asked(title)) * match(title) + order(title)));
		/* One rare word must not outweigh all the others. */
		const share = match(all, page, labels) / total(() => 1);

		return {
			excerpt: texts[scores.indexOf(best)]?.text ?? "",
			score: Math.sqrt(share) * (bm25 + best + bestTitle + LABEL_WEIGHT * match(labels)),
		};
	}

	/** @type {(url: string, query: string) => number} */
	function pageWeight(url, query) {
		if (url.startsWith("release-notes."))
			return RELEASE_NOTES_WEIGHT;
		return SPECIAL_PAGES.some(([name, subject]) => url.startsWith(`${name}.`) && !subject.test(query.toLowerCase())) ? SPECIAL_WEIGHT : 1;
	}

	/** @type {(parent: HTMLElement, tag: string, properties?: object) => HTMLElement} */
	const append = (parent, tag, properties) => parent.appendChild(Object.assign(document.createElement(tag), properties));

	/* Show a text from the sentence on which its best part begins, with the terms in bold. */
	/** @type {(parent: HTMLElement, text: string, terms: string[]) => void} */
	function appendExcerpt(parent, text, terms) {
		const paragraph = append(parent, "p");
		const words = text.split(/\s+/);
		/** @param {number} start */
		const partAt = (start) => words.slice(start, start + EXCERPT_WORDS).join(" ");
		/** @param {string} part */
		const hitsIn = (part) => [...analyze(part).counts.keys()].filter((term) => terms.includes(term)).length;
		const start = [...words.keys()].filter((i) => i === 0 || words[i - 1].endsWith("."))
			.reduce((best, i) => hitsIn(partAt(i)) > hitsIn(partAt(best)) ? i : best);

		for (const part of `${start > 0 ? "… " : ""}${partAt(start)}${start + EXCERPT_WORDS < words.length ? " …" : ""}`.split(/(\w+)/)) {
			if (hitsIn(part) > 0)
				append(paragraph, "strong", { textContent: part });
			else
				paragraph.append(part);
		}
	}

	Search.performSearch = (text) => {
		const output = /** @type {HTMLElement} */ (document.getElementById("search-results"));
		const query = analyze(text);
		const wanted = expand(query.terms);
		const found = sections.filter(({ all }) => wanted.flat().some(({ term }) => all.counts.has(term))).map((section) => {
			const { score, excerpt } = judge(section, query, wanted);

			return { ...section, excerpt, score: score * pageWeight(section.url, text) };
		}).sort((a, b) => b.score - a.score).slice(0, MAX_RESULTS);

		append(output, "h1", { textContent: found.length > 0 ? "Best matches" : "No section has these words" });
		for (const { url, page, heading, excerpt } of found) {
			append(output, "a", { href: url, textContent: page.text === heading.text ? page.text : `${page.text} › ${heading.text}` });
			appendExcerpt(output, excerpt, query.terms);
		}
	};
})();
