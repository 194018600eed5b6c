using System.CommandLine;

namespace Membership.Cli.Help;

/// <summary>Prints the help of <c>mbr</c> and of its command groups, with one short line for each command.</summary>
internal static class CommandList
{
    /// <summary>The top-level commands, grouped by task.</summary>
    public static readonly (string Title, (string Name, string Summary)[] Commands)[] Sections =
    [
        ("See the cluster",
        [
            ("status", "Show the cluster on one screen (the default command)"),
            ("problem", "List problems with their remedies, or hide a known one"),
            ("why", "Explain where a resource runs, and why"),
            ("whatif", "Predict the effect of a failure or a change"),
            ("history", "Show what has happened, and why"),
            ("page", "Serve the cluster's web page, or log in to it"),
        ]),
        ("Run services",
        [
            ("resource", "Add, change, move, stop and list services and addresses"),
            ("balancer", "Show, drain and weight the servers of load balancers"),
            ("lock", "Run a command under a lock, and inspect locks"),
            ("checkpoint", "Read and write small durable values, such as cursors"),
            ("state", "Inspect the replicated state of applications"),
            ("service", "Register programs by name, and find the live ones"),
        ]),
        ("Set up and change the cluster",
        [
            ("cluster", "Create, stop or back up a cluster, invite, join or leave"),
            ("node", "List, replace and remove nodes, or put one in standby"),
            ("witness", "Add or remove the witness of a pair"),
            ("fence", "Add and test fence devices, and power nodes off and on"),
            ("config", "Edit, check, apply, roll back and import the configuration"),
            ("quorum", "Show quorum, and change votes"),
        ]),
        ("Security",
        [
            ("key", "Rotate or generate the cluster key"),
            ("ca", "Issue TLS certificates for remote access"),
            ("auth", "Show your identity and role"),
        ]),
        ("Monitor and diagnose",
        [
            ("check", "Answer a monitoring system with one line and an exit code"),
            ("alert", "Send a test alert"),
            ("doctor", "Examine this host, also without a running daemon"),
            ("link", "Show the network links between the nodes"),
            ("explain", "Explain an error code, a log event or a problem"),
        ]),
        ("Learn",
        [
            ("demo", "Try a cluster on this host, without root"),
            ("man", "Print a manual page"),
            ("completion", "Print a shell completion script"),
            ("version", "Show the version"),
        ]),
        ("Debug and measure",
        [
            ("watch", "Follow new views and problems"),
            ("view", "List the membership views"),
            ("group", "Inspect process groups, and send to them"),
            ("ring", "Send and read messages directly on the ring"),
            ("bench", "Measure throughput and latency"),
            ("report", "Collect one archive for a bug report"),
            ("record", "Save the node's recent decisions"),
            ("replay", "Replay saved decisions"),
        ]),
    ];

    public static void WriteRoot(TextWriter output, RootCommand root)
    {
        output.WriteLine($"{root.Description}\n\nUsage:\n  mbr [command] [options]");
        foreach (var (title, commands) in Sections) WriteSection(output, title, commands, width: 10);
        WriteSection(
            output, "Options",
            [
                ("--json", "Write JSON instead of text"),
                ("--socket PATH", "The daemon's Unix socket, or https://HOST:PORT"),
                ("--timeout DURATION", "How long to wait for the daemon"),
                ("-w, --watch", "Redraw the status whenever it changes"),
                ("--version", "Show the version"),
            ],
            width: 18);
        output.WriteLine("\nTo start, run: mbr cluster init NAME. For all options of a command, run: mbr COMMAND --help");
    }

    /// <summary>Lists the commands of a group, each with the first sentence of its description.</summary>
    public static void WriteGroup(TextWriter output, Command group)
    {
        output.WriteLine($"{group.Description}\n\nUsage:\n  mbr {group.Name} [command] [options]");
        var commands = group.Subcommands.Where(static command => !command.Hidden).Select(static command => (
            Name: string.Join(", ", [command.Name, .. command.Aliases]), Summary: (command.Description ?? "").Split(". ")[0].TrimEnd('.')))
            .ToArray();
        WriteSection(output, "Commands", commands, commands.Max(static command => command.Name.Length));
        var options = group.Options.Where(static option => !option.Hidden)
            .Select(static option => (Name: $"{option.Name} {option.HelpName}".TrimEnd(), Summary: option.Description ?? "")).ToArray();
        if (options.Length > 0)
            WriteSection(output, "Options without a command", options, options.Max(static option => option.Name.Length));
        output.WriteLine($"\nFor the details of a command, run: mbr {group.Name} COMMAND --help");
    }

    private static void WriteSection(TextWriter output, string title, (string Name, string Summary)[] lines, int width)
    {
        output.WriteLine($"\n{title}:");
        foreach (var (name, summary) in lines) output.WriteLine($"  {name.PadRight(width)}  {summary}");
    }
}
