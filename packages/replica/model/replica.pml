/*
 * Election, commit, recovery, change of voters and reads of the replica protocol, for the model checker Spin.
 * docs/contributors/replica-model.md says what is left out and why that is sound. check.mjs sets the bounds and the
 * faults.
 *
 * Views run one after the other, and within a term the members take their steps one after the other.
 */

/* ---- Bounds ---- */

#ifndef MEMBERS
#define MEMBERS 3 /* A fourth has a new id and no log, like a member that has lost its disk. */
#endif
#ifndef TERMS
#define TERMS 3 /* The highest term. The election that would follow it is checked, too. */
#endif
#ifndef COMMANDS
#define COMMANDS 0 /* In all terms together. */
#endif
#ifndef CHANGES
#define CHANGES 0 /* Whether the voters change. */
#endif
#ifndef UNSYNCED
#define UNSYNCED 0 /* How many members at a time may have changes that a power cut will undo. */
#endif
#ifndef SNAPSHOTS
#define SNAPSHOTS 0 /* Whether recovery may begin with a snapshot. */
#endif
#ifndef READS
#define READS 0 /* Whether there is a read. One is enough, since reads change nothing. */
#endif

/* ---- Faults, each of which the search must refute ---- */

#define IGNORES_OLD_LIST 1
#define FORGETS_PROMISE 2
#define ACKS_BEFORE_SYNC 3
#define VOTES_BEFORE_SYNC 4
#define FORGETS_PIN 5
#define IGNORES_ABSENT_VOTERS 6
#define CHANGES_TOO_EARLY 7
#define TRUNCATES_SEPARATELY 8
#define SNAPSHOT_DROPS_LOG 9
#define READS_AFTER_HOLE 10
#define READS_IN_OLD_TERM 11
#ifndef FAULT
#define FAULT 0
#endif

/* ---- Sets and logs ---- */

/*
 * Entries are numbered as they are made, and every log has them in that order. So a log is a set of entries, with a bit
 * for each, and its first entries serve as their own digest. Sets of members have a bit for each member.
 */
#define ENTRIES 8
#if TERMS + COMMANDS > ENTRIES
#error "TERMS + COMMANDS must be at most 8, because a log is one byte"
#endif

#define BIT(n) (1 << (n))
#define HAS(set, n) (((set) >> (n)) & 1)
#define MAX(a, b) ((a) > (b) -> (a) : (b))
#define MIN(a, b) ((a) < (b) -> (a) : (b))
#define EVERYONE (BIT(MEMBERS) - 1)

/* Constant tables: the size of a set, its highest element (ENTRIES if it is empty), and its lowest n elements. */
hidden byte sizeOf[256], highestOf[256], lowestOf[256 * (ENTRIES + 1)];
#define FIRST(log, n) lowestOf[(log) * (ENTRIES + 1) + (n)]
#define IS_PREFIX(one, other) (FIRST(other, sizeOf[one]) == (one))

/* These have a meaning only within one d_step. They become C globals, so their names must not occur in pan.c. */
hidden byte who, upTo, bits, rival, forkIndex, commitIndex, covered, rivals, sharing;
hidden byte baseHasCommitted, readMissesNoTerm, readMissesNoEntry;

/* ---- State ---- */

typedef Copy { byte log; byte certain; byte pinned; byte promised }
Copy member[MEMBERS];

/* The members whose disks take no more writes before a power cut, and those disks. Other disks are up to date. */
byte unsynced;
Copy disk[MEMBERS];

/* The entries so far. A term entry has a number and voters; `previous` is 0 unless the voters are changing. */
byte entries, termEntries;
byte number[ENTRIES + 1], current[ENTRIES], previous[ENTRIES];

/* The election. */
byte reported, base, electors, voted;

/* The term: its first entry and the index of that, its log without holes, and what each member has acknowledged. */
byte term, termIndex, order;
byte acked[MEMBERS];

/* Whose turn it is, the index in `order` up to which it has got or missed entries, and whether it missed any. */
byte m, position;
bool hasHole;

/* The read follows the entry `readIndex` in the order. Its reader notes the index `noted`. */
byte reader, readIndex, noted, confirmed;
bool readerHasHole;

/* For the properties only: the longest committed log, and who acts after a served read began, by causality. */
byte committed, afterRead;
bool termIsAfterRead;

#define LAST_INDEX(x) sizeOf[member[x].log]
#define LAST_TERM(x) highestOf[member[x].log & termEntries]
#define TERM_OF(x) number[LAST_TERM(x)]

/* ---- voters.ts ---- */

#define IS_MAJORITY(votes, set) (2 * sizeOf[(votes) & (set)] > sizeOf[votes])
#define IS_QUORUM(entry, set) (IS_MAJORITY(current[entry], set) && \
  (previous[entry] == 0 || FAULT == IGNORES_OLD_LIST || IS_MAJORITY(previous[entry], set)))
#define HOLDS_VOTE(entry, x) HAS(current[entry] | previous[entry], x)

/* ---- log.ts and persistence.ts ---- */

/* A pin at or below the certain index has no effect. Dropping it makes equal states look equal. */
inline dropIdlePin(x) {
  member[x].pinned = (member[x].pinned > member[x].certain -> member[x].pinned : 0)
}

inline certainTo(x, to) {
  member[x].certain = MAX(member[x].certain, to);
  dropIdlePin(x)
}

inline pin(x) {
  member[x].pinned = (FAULT == FORGETS_PIN -> 0 : LAST_INDEX(x));
  dropIdlePin(x)
}

inline truncateUncertain(x) {
  member[x].log = FIRST(member[x].log, MAX(member[x].certain, member[x].pinned))
}

#define MAY_STOP_SYNCING(x) (!HAS(unsynced, x) && sizeOf[unsynced] < UNSYNCED)

inline lastSync(x) {
  unsynced = unsynced | BIT(x);
  disk[x].log = member[x].log;
  disk[x].certain = member[x].certain;
  disk[x].promised = member[x].promised
}

inline restart(x) {
  member[x].log = disk[x].log;
  member[x].certain = disk[x].certain;
  member[x].promised = (FAULT == FORGETS_PROMISE -> 0 : disk[x].promised);
  pin(x);
  unsynced = unsynced & ~BIT(x);
  disk[x].log = 0; disk[x].certain = 0; disk[x].promised = 0
}

/* What can happen to a member between its terms. */
#define BETWEEN_TERMS(x) \
  :: d_step { order == 0 && LAST_INDEX(x) > MAX(member[x].certain, member[x].pinned) -> truncateUncertain(x) } \
  :: d_step { order == 0 && LAST_INDEX(x) > MAX(member[x].certain, member[x].pinned) -> pin(x) } \
  :: d_step { order == 0 && MAY_STOP_SYNCING(x) -> lastSync(x) } \
  :: d_step { order == 0 && HAS(unsynced, x) -> restart(x); \
    printf("member %d restarts with log %d\n", x, member[x].log) }

/* ---- election.ts ---- */

/* A status has the digests from the certain index on. */
#define UNKNOWN 256
#define DIGEST_AT(x, at) ((at) < member[x].certain || (at) > LAST_INDEX(x) -> UNKNOWN : FIRST(member[x].log, at))

#define COVERS(one, other) (LAST_TERM(one) != LAST_TERM(other) -> TERM_OF(one) > TERM_OF(other) : \
  LAST_INDEX(other) < member[one].certain || \
  (DIGEST_AT(other, member[one].certain) != UNKNOWN && \
    DIGEST_AT(other, member[one].certain) != DIGEST_AT(one, member[one].certain)) || \
  DIGEST_AT(one, LAST_INDEX(other)) == member[other].log)

#define IS_PREFERRED(x) (HAS(reported, x) && \
  (TERM_OF(x) != TERM_OF(base) -> TERM_OF(x) > TERM_OF(base) : LAST_INDEX(x) > LAST_INDEX(base)))

/* Clears `electors` if the rival may have a committed entry that the base lacks. */
inline mayBeCommitted() {
  forkIndex = MAX(member[base].certain, member[rival].certain);
  if
  :: LAST_TERM(rival) != LAST_TERM(base) || DIGEST_AT(base, forkIndex) != DIGEST_AT(rival, forkIndex) -> electors = 0
  :: else ->
    do
    :: forkIndex < LAST_INDEX(rival) && DIGEST_AT(base, forkIndex) == DIGEST_AT(rival, forkIndex) -> forkIndex++
    :: else -> break
    od;
    sharing = (FAULT == IGNORES_ABSENT_VOTERS -> 0 : EVERYONE & ~reported);
    for (who : 0 .. MEMBERS - 1) {
      sharing = sharing |
        (HAS(rivals, who) &&
          (forkIndex < member[who].certain || DIGEST_AT(who, forkIndex) == DIGEST_AT(rival, forkIndex))) << who
    }
    electors = (IS_QUORUM(LAST_TERM(base), sharing) -> 0 : electors)
  fi
}

inline electorsOf() {
  covered = 0;
  for (who : 0 .. MEMBERS - 1) { covered = covered | (HAS(reported, who) && COVERS(base, who)) << who }
  if
  :: IS_QUORUM(LAST_TERM(base), covered) -> electors = covered
  :: else ->
    electors = reported;
    rivals = reported & ~covered & (current[LAST_TERM(base)] | previous[LAST_TERM(base)]);
    for (rival : 0 .. MEMBERS - 1) {
      if
      :: HAS(rivals, rival) -> mayBeCommitted()
      :: else
      fi
    }
  fi
}

inline chooseMember(x) {
  if
  :: x = 0
  :: x = 1
  :: x = 2
  :: MEMBERS > 3 -> x = 3
  fi
}

/* Chooses any subset. */
inline choose(set, from) {
  set = 0;
  if :: HAS(from, 0) -> set = set | 1 :: true fi;
  if :: HAS(from, 1) -> set = set | 2 :: true fi;
  if :: HAS(from, 2) -> set = set | 4 :: true fi;
  if :: HAS(from, 3) -> set = set | 8 :: true fi
}

/* Drops a choice that the rules do not allow. Blocking instead would make Spin store the half-made election. */
#define REQUIRE(condition) if :: (condition) :: else -> goto noTerm fi; skip

inline chooseVoters() {
  if
  :: current[term] = current[LAST_TERM(base)]; previous[term] = previous[LAST_TERM(base)]
  :: CHANGES && (HAS(committed, LAST_TERM(base)) || FAULT == CHANGES_TOO_EARLY) ->
    if
    :: previous[LAST_TERM(base)] != 0 -> current[term] = current[LAST_TERM(base)]
    :: else ->
      previous[term] = current[LAST_TERM(base)];
      choose(current[term], EVERYONE);
      REQUIRE(sizeOf[current[term]] >= 1 && sizeOf[current[term]] <= 3 && current[term] != previous[term])
    fi
  fi
}

inline elect() {
  choose(reported, EVERYONE);
  chooseMember(base);
  REQUIRE(HAS(reported, base) && member[base].log != 0 && IS_QUORUM(LAST_TERM(base), reported));
  /* The real rules are safe with any base that qualifies. A fault must show with the one that the code prefers. */
  REQUIRE(FAULT == 0 || !(IS_PREFERRED(0) || IS_PREFERRED(1) || IS_PREFERRED(2) || IS_PREFERRED(MEMBERS - 1)));
  d_step { electorsOf(); skip }
  choose(voted, electors);
  REQUIRE(IS_QUORUM(LAST_TERM(base), voted) && ((voted & unsynced) == 0 || FAULT == VOTES_BEFORE_SYNC));
  /* At first the three voters are alike, so the two that begin the second term may as well be called 0 and 1. */
  REQUIRE(entries > 1 || (voted & 3) == 3);
  printf("reports of %d, votes of %d: the base is log %d of member %d\n", reported, voted, member[base].log, base);

  /* Property: a term begins with all that is committed. */
  d_step { baseHasCommitted = IS_PREFIX(committed, member[base].log); assert(baseHasCommitted) }

  REQUIRE(sizeOf[termEntries] < TERMS);
  d_step {
    term = entries;
    for (who : 0 .. MEMBERS - 1) {
      number[term] = MAX(number[term], (HAS(reported, who) -> MAX(member[who].promised, TERM_OF(who)) + 1 : 0))
    }
    skip
  }
  /* Elections that came to nothing may have left higher promises. */
  do
  :: number[term] < TERMS -> number[term]++
  :: break
  od;
  REQUIRE(number[term] <= TERMS);
  chooseVoters();
  d_step {
    order = member[base].log | BIT(term);
    termIndex = sizeOf[order];
    termEntries = termEntries | BIT(term);
    entries++;
    for (who : 0 .. MEMBERS - 1) { member[who].promised = (HAS(voted, who) -> number[term] : member[who].promised) }
    termIsAfterRead = (reported & afterRead) != 0;
    afterRead = afterRead | (termIsAfterRead -> voted : 0);
    reported = 0; base = 0; electors = 0;
    printf("term %d begins with entry %d, voters %d, previous voters %d\n",
      number[term], term, current[term], previous[term])
  }
  do
  :: entries - sizeOf[termEntries] < COMMANDS -> order = order | BIT(entries); entries++
  :: break
  od;
  if
  :: READS && afterRead == 0 ->
    chooseMember(reader);
    readIndex = termIndex;
    do
    :: readIndex < sizeOf[order] -> readIndex++
    :: break
    od
  :: true
  fi
}

/* ---- replica.ts: the part of member m in the term ---- */

#define MAY_JOIN (HAS(voted, m) || member[m].promised < number[term])
#define HAS_BASE (member[m].log == FIRST(order, termIndex - 1))

inline promise() {
  member[m].promised = number[term];
  afterRead = afterRead | termIsAfterRead << m
}

/* Log.restore, with a snapshot of the first `position` committed entries. */
inline restoreSnapshot() {
  if
  :: IS_PREFIX(FIRST(committed, position), member[m].log) && FAULT != SNAPSHOT_DROPS_LOG -> certainTo(m, position)
  :: else -> member[m].log = FIRST(committed, position); member[m].certain = position; member[m].pinned = 0
  fi;
  printf("member %d restores a snapshot and has log %d\n", m, member[m].log);
  position = 0
}

/* With the base, a member appends the term entry. Without it, it gets the log of one that has done so. */
inline becomeNormal() {
  member[m].log = FIRST(order, termIndex);
  member[m].certain = termIndex;
  member[m].pinned = 0;
  position = termIndex;
  printf("member %d is in sync\n", m)
}

inline normalOperation() {
  do
  :: d_step { /* It gets an entry. */
      position < sizeOf[order] ->
      position++;
      member[m].log = member[m].log | BIT(highestOf[FIRST(order, position)])
    }
  :: d_step { /* It misses one, as its ring ends. */
      position < sizeOf[order] -> position++; hasHole = true
    }
  :: d_step { /* It sends its last acknowledgement that arrives within the term. One sent after a hole does not. */
      !hasHole && acked[m] == 0 && (!HAS(unsynced, m) || FAULT == ACKS_BEFORE_SYNC) ->
      acked[m] = position;
      printf("member %d acknowledges index %d\n", m, position)
    }
  :: d_step { /* It gets an acknowledgement. By causality that cannot be of an entry after a hole. */
      !hasHole && member[m].certain < position -> certainTo(m, position)
    }
  :: d_step { MAY_STOP_SYNCING(m) -> lastSync(m) }
  :: d_step { /* It gets its own read. */
      position == readIndex && m == reader && noted == 0 -> noted = LAST_INDEX(m); readerHasHole = hasHole
    }
  :: d_step { /* It confirms the read. */
      position == readIndex && m != reader && !hasHole && HOLDS_VOTE(term, m) && !HAS(confirmed, m) ->
      confirmed = confirmed | BIT(m)
    }
  :: break
  od;
  if /* The term ends for it. Unless its engine dies, it has got its own acknowledgements by then. */
  :: !hasHole -> certainTo(m, acked[m]) /* viewChange */
  :: certainTo(m, acked[m]); truncateUncertain(m) /* configuration */
  :: pin(m) /* disconnected */
  fi;
  printf("member %d leaves the term with log %d, certain to %d\n", m, member[m].log, member[m].certain);
  position = 0;
  hasHole = false
}

/* ---- commit.ts, and reads ---- */

inline commit() {
  commitIndex = 0;
  for (upTo : termIndex .. sizeOf[order]) {
    sharing = 0;
    for (who : 0 .. MEMBERS - 1) { sharing = sharing | (acked[who] >= upTo) << who }
    commitIndex = (IS_QUORUM(term, sharing) -> upTo : commitIndex)
  }
  if
  :: commitIndex > 0 ->
    committed = FIRST(order, commitIndex);
    printf("log %d is committed\n", committed);
    /* Property: whatever a later term commits, it does so after a served read began. */
    readMissesNoTerm = afterRead == 0 || termIsAfterRead;
    assert(readMissesNoTerm)
  :: else
  fi
}

/* Each of the two faults lets the reader do without confirmations, in one of the two cases that need them. */
#define IS_CONFIRMED (IS_QUORUM(term, confirmed) || FAULT == (readerHasHole -> READS_AFTER_HOLE : READS_IN_OLD_TERM))

inline serveRead() {
  /* By causality, a reader that has missed an entry before its read gets no confirmation. */
  confirmed = BIT(reader) | (readerHasHole -> 0 : confirmed);
  if
  :: noted > 0 && noted <= commitIndex && IS_CONFIRMED ->
    printf("member %d serves a read at index %d, confirmed by %d\n", reader, noted, confirmed);
    /* Property: the read sees all committed entries that precede it in the order. */
    readMissesNoEntry = noted >= MIN(readIndex, commitIndex);
    assert(readMissesNoEntry);
    afterRead = confirmed
  :: else
  fi
}

active proctype cluster() {
  d_step {
    highestOf[0] = ENTRIES;
    bits = 0;
    do
    :: bits == 255 -> break
    :: else ->
      bits++;
      sizeOf[bits] = sizeOf[bits >> 1] + (bits & 1);
      highestOf[bits] = (bits == 1 -> 0 : highestOf[bits >> 1] + 1);
      for (upTo : 1 .. ENTRIES) {
        FIRST(bits, upTo) = (upTo >= sizeOf[bits] -> bits : FIRST(bits & ~BIT(highestOf[bits]), upTo))
      }
    od;

    /* Three members have created the state, and vote. */
    entries = 1; termEntries = 1; committed = 1; number[0] = 1; current[0] = 7;
    for (who : 0 .. 2) { member[who].log = 1; member[who].certain = 1; member[who].promised = 1 }
    skip
  }

  /* `order` is empty between terms. */
  do
  BETWEEN_TERMS(0)
  BETWEEN_TERMS(1)
  BETWEEN_TERMS(2)
#if MEMBERS > 3
  BETWEEN_TERMS(3)
#endif
  :: atomic {
      order == 0 -> /* An election. */
      elect();
      goto begun;
noTerm:
      skip;
      d_step {
        reported = 0; base = 0; electors = 0; voted = 0; term = 0;
        number[entries] = 0;
        if :: entries < ENTRIES -> current[entries] = 0; previous[entries] = 0 :: else fi
      }
begun:
      skip
    }
  :: atomic {
      order != 0 -> /* The turn of member m. After the last turn the term is over. */
      if
      :: true /* It is not in the view, or leaves it early. */
      :: MAY_JOIN ->
        promise();
        if :: MAY_STOP_SYNCING(m) -> lastSync(m) :: true fi;
        if
        :: SNAPSHOTS && !HAS_BASE ->
          position = 1;
          do
          :: position < sizeOf[committed] -> position++
          :: break
          od;
          restoreSnapshot();
          if :: MAY_STOP_SYNCING(m) -> lastSync(m) :: true fi
        :: FAULT == TRUNCATES_SEPARATELY && !HAS_BASE && MAY_STOP_SYNCING(m) ->
          /* The disk takes the truncation to the commit index, which is still 1 here, but not the new entries. */
          member[m].log = FIRST(member[m].log, 1); member[m].certain = 1; member[m].pinned = 0;
          lastSync(m)
        :: true
        fi;
        if
        :: becomeNormal(); normalOperation()
        :: true /* Its recovery does not finish, or the votes do not reach it. */
        fi
      fi;
      voted = voted & ~BIT(m);
      m++;
      if
      :: m < MEMBERS
      :: else ->
        d_step {
          commit();
          serveRead();
          for (who : 0 .. MEMBERS - 1) { acked[who] = 0 }
          m = 0; term = 0; termIndex = 0; order = 0; termIsAfterRead = false;
          reader = 0; readIndex = 0; noted = 0; confirmed = 0; readerHasHole = false
        }
      fi
    }
  od
}
