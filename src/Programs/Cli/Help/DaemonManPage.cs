namespace Membership.Cli.Help;

/// <summary>
/// Generates the membershipd(8) manual page. mbr does not include the daemon, so the options are duplicated here. A test compares them with
/// <c>membershipd --help</c>.
/// </summary>
internal static class DaemonManPage
{
    /// <summary>Every daemon option with its value placeholder and description.</summary>
    public static readonly IReadOnlyList<(string Name, string Value, string Meaning)> Options =
    [
        ("--config", "FILE", "The configuration file, identical on all nodes (default /etc/membership/membership.yaml)."),
        ("--node", "NAME", "The name of this node in the configuration (default: matched by host name, then by address)."),
        ("--state-dir", "DIR", "The directory for state that persists across restarts (default /var/lib/membership)."),
        ("--keeper-dir", "DIR",
            "The runtime directory of this node's keeper, the privileged resource executor (default /run/membership-keeper under a service "
            + "manager, otherwise keeper/ in the state directory)."),
        ("--socket", "PATH", "The Unix socket for clients (default: api.socket in the configuration, otherwise /run/membership/api.sock)."),
        ("--page", "HOST:PORT",
            "The HTTP listen address for /metrics, /livez, /readyz and /healthz (default: api.page in the configuration, "
            + "otherwise disabled)."),
        ("--log-format", "FORMAT", "text, json or systemd (default: systemd under a service manager, otherwise text)."),
        ("--log-level", "LEVEL", "error, warning, information, debug or trace (default information)."),
        ("--accept-new-identity", "", "Start as a new node if both copies of a state file are unreadable."),
        ("--allow-fault-injection", "", "Enable fault injection: clients may drop packets and freeze this daemon. Not for production."),
        ("--dev", "",
            "Run a single node for development, without a configuration or root. All its files are in the state directory "
            + "(default ~/.local/state/membership/dev-UID), where the SDK and mbr find it unless the host is a cluster node."),
        ("--listen", "HOST:PORT", "With --dev: also accept clients over TCP with the role app, without encryption or authentication."),
        ("--witness", "", "Run as a witness (quorum arbitrator) on a third site instead of as a node. Requires a witness configuration."),
        ("--copy-credentials", "", "With --witness, for its systemd unit: copy its files to $RUNTIME_DIRECTORY for its user, and exit."),
        ("--check-config", "[FILE]", "Validate the configuration, print all errors and exit: 0 if valid, 78 if not."),
        ("--effective", "", "With --check-config: print every effective value, including derived ones."),
        ("--json", "", "With --check-config: print JSON."),
        ("--replay", "FILE", "Replay decisions recorded by mbr record and exit: 0 if this version makes the same decisions, 1 if not."),
        ("--version", "", "Print the version and exit."),
        ("--help", "", "Print a summary of the options and exit."),
    ];

    /// <summary>Returns the manual page as roff source.</summary>
    public static string Render()
    {
        var page = ManPages.StartPage("membershipd", "daemon of a Membership cluster", section: 8);
        page.AddSection("SYNOPSIS")
            .AddSynopsis("membershipd", ["--config FILE", "--node NAME", "[OPTIONS]"])
            .AddSynopsis("membershipd", ["--dev", "[--listen HOST:PORT]", "[--state-dir DIR]"])
            .AddSynopsis("membershipd", ["--check-config [FILE]", "[--node NAME]", "[--effective]", "[--json]"]);
        page.AddSection("DESCRIPTION")
            .AddText(
                "One membershipd runs on every node of a cluster. The daemons agree on membership, quorum and a total order of messages. " +
                    "Clients and mbr(1) connect through its Unix socket. On SIGTERM or SIGINT the daemon leaves the cluster cleanly. "
                    + "After SIGINT, or when systemd stops the unit without restarting it, other nodes take over its resources. "
                    + "Otherwise the resources keep running until the next daemon adopts them. SIGHUP reloads the key file.")
            .AddParagraph("The daemon reports readiness to the service manager (sd_notify) and in its log.");
        page.AddSection("OPTIONS");
        foreach (var (name, value, description) in Options)
            page.AddTerm(name, value, description);
        ManPages.AddTerms(page, "EXIT STATUS",
        [
            ("0", "Clean shutdown."), ("64", "Invalid command line."),
            ("65", "The state directory is corrupt or belongs to another node or process."),
            ("70", "Internal error."), ("74", "I/O error on a file, socket or disk."), ("78", "Invalid configuration or key file."),
        ]);
        ManPages.AddTerms(page, "FILES",
        [
            ("/etc/membership/membership.yaml", "The configuration file."),
            ("/var/lib/membership", "The state directory, mode 0700."),
            ("/run/membership/api.sock", "The Unix socket for clients."),
        ]);
        return ManPages.FinishPage(
            page, ["membership.yaml(5)", "membership-keeper(8)", "mbr(1)", "mbr-config(1)", "mbr-key(1)", "mbr-doctor(1)"]);
    }
}
