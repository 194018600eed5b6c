namespace Membership.Cli.Help;

/// <summary>Details that are too long for <c>--help</c>. The manual pages and docs/reference/commands.md show them.</summary>
internal static class CommandNotes
{
    /// <summary>Each note is one paragraph of <see cref="ReferenceMarkdown"/>.</summary>
    public static readonly (string Command, string Text)[] All =
    [
        ("problem hide", "The longest duration is 30 days."),
        ("page revoke", "The exit code is 1 if an absent node may be running, because it accepts the sessions until it rejoins."),
        ("alert test", "The exit code is 1 if a receiver did not accept the test. Any node may have to send alerts, so test on each."),
        ("whatif",
            "Failures and recoveries are simulated together, starting from the current state, and operator commands follow them. The "
            + "result is the state after everything has settled. A node that is not ready for a resource counts as unable to run it."),
        ("whatif",
            "`cable` also moves the virtual IPs that use the interface of that link or lie in its network. It assumes that all nodes "
            + "name that interface alike, and reach the witness through the same one. `path` breaks all links between two nodes."),
        ("whatif",
            "If a node must be fenced first, the predicted downtime is a range. It includes the time for the fence device, for the "
            + "fencing delay of a two-node cluster, or for the watchdog."),
        ("history",
            "A time of day such as `03:12` or `3pm` means its latest occurrence; for `--until`, the next one if the latest is before "
            + "`--since`. A day such as `2026-12-21` or `yesterday` means 00:00, also for `--until`. `1h30m` and `\"2 days ago\"` count "
            + "back from now. `now`, a Unix time such as `@1797822720`, and the formats of journalctl, systemctl and date work too."),
        ("history",
            "A time is local unless a zone follows it: `Z`, `+05:30`, `Asia/Tokyo`, `UTC`, `GMT` or an abbreviation of the local zone. "
            + "Ambiguous times exit with 64, such as `05/06/2026`, `20261221` and a time that daylight saving skips or repeats."),
        ("history",
            "An operator's call through the SDK or gRPC is shown as the equivalent mbr command, with the caller and any error. A "
            + "merged history uses the clock of the first node, and corrects the times of nodes whose clocks differ by more than a "
            + "second."),
        ("resource",
            "A command that changes resources waits until all of them have reached their target state. It gives up on a keeper that "
            + "has not answered for 15 s. The change stays in effect even if the command stops waiting."),
        ("resource",
            "The exit code is 1 if the resource ended up on another node, failed, waits for an operator, or may still be running after "
            + "a stop. It is 6 if the wait timed out, and 65 if the daemon refused the command and nothing changed."),
        ("resource restart", "PostgreSQL and DRBD restart one copy at a time. A moved primary restarts in place."),
        ("resource agents", "This command needs no daemon."),
        ("cluster join", "With `--no-start`, the command waits up to 60 s for you to start the daemon."),
        ("node add",
            "In a manual setup, `node add` and `node remove` contact no daemon. They edit the file, and preserve its comments and all "
            + "other lines. If the result would be invalid, nothing is written and the exit code is 78. An address with a port is "
            + "written `10.0.0.4:5405` or `[fd00::4]:5405`."),
        ("node remove",
            "A comment in the file keeps the node's id from being reused. A node that is added again under its old name gets its old "
            + "id."),
        ("cluster stop",
            "Absent nodes are not stopped, and only this node's clients can object. Resources on hold keep running. The exit code is 1 "
            + "if any other resource or a daemon may still be running. A node that has left cleanly, was fenced or is confirmed down "
            + "does not count."),
        ("node stop", "Without `--force`, the stop is also refused while a hold pins a resource on the node."),
        ("node standby", "The exit code is 1 if a hold keeps a resource on the node, or the node is absent and may still run one."),
        ("node confirm-down",
            "The confirmation covers only the current absence, and also works for a node that was removed from the configuration. "
            + "Confirm again if the nodes that received it are stopped. Without quorum, it is withdrawn after 30 s. "
            + "It is refused if the daemon that was lost is found to exist still."),
        ("fence",
            "`fence off` and `fence on` exit with 0 once the devices report the requested state, with 1 if they failed or a later "
            + "request overrode this one, and with 6 if the wait timed out while the operation continues."),
        ("fence off",
            "The command first shows which resources will move and whether quorum remains. If you do not confirm, it exits with 64. "
            + "Send it to another node's daemon, because the target cannot report the outcome. If a fence device fails, the command does "
            + "not retry, and the node keeps running."),
        ("fence request", "The wait has no time limit."),
        ("config reload",
            "Cautions go to standard error first, and do not change the exit code: how the change affects fault tolerance, and which "
            + "exclusive resources will wait for an absent node."),
        ("ca", "These commands never overwrite a file."),
        ("check",
            "If you monitor only one check, use `mbr check problems`. The Nagios exit codes apply only if you pass `--format nagios` "
            + "explicitly."),
        ("check resources", "The check is also critical without quorum, and warns about a resource on hold that is not working."),
        ("doctor", "Notes, such as an exclusive resource without fencing, do not affect the exit code."),
        ("group watch", "If the daemon disconnects the watch, the command prints a `cut` line with the values for `--after` and `--boot`."),
        ("group send",
            "Messages are delivered without quorum too. The command then warns that only a minority got them, or adds `minority: true` "
            + "to their JSON lines, and exits with 0. So does `ring send`."),
        ("bench", "With `--rate`, the messages that have become due are sent in one batch each millisecond."),
        ("record", "The recording covers the current view and earlier views, up to 2 MiB."),
        ("config import", "Exits with 65 if the result is invalid, or lacks a resource or the fencing of a node."),
        ("key generate", "The file gets mode 0600."),
        ("replay", "`membershipd --replay` does the same. Resource decisions of views that began below protocol version 7 are skipped."),
    ];

    /// <summary>Returns the paragraphs for a command such as <c>node add</c>.</summary>
    public static IEnumerable<string> For(string command) => from note in All where note.Command == command select note.Text;
}
