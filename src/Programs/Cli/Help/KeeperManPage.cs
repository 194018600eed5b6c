namespace Membership.Cli.Help;

/// <summary>
/// Generates the membership-keeper(8) manual page. mbr does not include the keeper, so the options and exit codes are duplicated here. A
/// test compares them with <c>membership-keeper --help</c>.
/// </summary>
internal static class KeeperManPage
{
    /// <summary>Every keeper option with its value placeholder and description.</summary>
    public static readonly IReadOnlyList<(string Name, string Value, string Meaning)> Options =
    [
        ("--dir", "DIR",
            "The runtime directory, which is created with mode 0700 (default /run/membership-keeper). It must be the directory that "
            + "membershipd has as --keeper-dir."),
        ("--idle-exit", "", "Exit after 10 s with no resources and no daemon connected. A daemon that starts its own keeper passes this."),
        ("--version", "", "Print the version and exit."),
        ("--help", "", "Print a summary of the options and exit."),
    ];

    /// <summary>Every exit code of the keeper with its meaning.</summary>
    public static readonly IReadOnlyList<(string Code, string Meaning)> ExitCodes =
    [
        ("0", "Clean shutdown."), ("64", "Invalid command line."), ("65", "Another keeper is using the runtime directory."),
        ("70", "Internal error."), ("74", "I/O error on a file or socket."),
    ];

    /// <summary>Returns the manual page as roff source.</summary>
    public static string Render()
    {
        var page = ManPages.StartPage("membership-keeper", "resource executor of a Membership cluster", section: 8);
        page.AddSection("SYNOPSIS").AddSynopsis("membership-keeper", ["[--dir DIR]", "[--idle-exit]"]);
        page.AddSection("DESCRIPTION")
            .AddText(
                "The keeper is the privileged process that starts, monitors and stops resources, such as virtual IPs and services, on its "
                + "node. It also runs fence agents, feeds the watchdog and installs new versions of the configuration. It takes its "
                + "commands from membershipd(8) and has no configuration of its own.")
            .AddParagraph(
                "The daemon renews a lease with the keeper. When the lease expires, for example because the node has lost quorum or the "
                + "daemon is dead or frozen, the keeper suspends or stops the resources.")
            .AddParagraph(
                "The keeper runs as root in membership-keeper.service, which membershipd.service starts. It logs to standard error.");
        page.AddSection("OPTIONS");
        foreach (var (name, value, description) in Options)
            page.AddTerm(name, value, description);
        page.AddSection("SIGNALS")
            .AddText(
                "On SIGTERM or SIGINT the keeper exits and leaves the resources running. The next keeper adopts those that the lease "
                + "still covers, and stops the rest. Only when systemd stops the unit without restarting it does the keeper first wait "
                + "until the daemon has stopped all resources, so that other nodes take them over.");
        ManPages.AddTerms(page, "EXIT STATUS", ExitCodes);
        ManPages.AddTerms(page, "FILES",
        [
            ("/run/membership-keeper/keeper.sock", "The Unix socket for the daemon's commands."),
            ("/run/membership-keeper/lease", "The shared memory page in which the daemon renews the lease."),
            ("/run/membership-keeper/held.json", "The running resources, for adoption by the next keeper."),
            ("/run/membership-keeper/log/NAME.log", "The recent output of the resource NAME."),
            ("/run/membership-keeper/cluster-allows-start/UNIT", "Exists while the cluster allows this node to start the unit."),
            ("/etc/systemd/system/UNIT.d/zz-membership-gate.conf", "Makes systemd skip every other start of an exclusive unit."),
            ("/run/membership-keeper.commands", "The Unix socket through which mbr lock run has its command supervised."),
        ]);
        return ManPages.FinishPage(page, ["membershipd(8)", "membership.yaml(5)", "mbr(1)", "mbr-resource(1)", "mbr-fence(1)"]);
    }
}
