using System.Globalization;
using Membership.Cli.Configuration;
using Membership.Cli.Status;
using Membership.Grpc.Tls;

namespace Membership.Cli.Help;

/// <summary>
/// Generates mbr(1), one manual page per top-level command, membership.yaml(5), membershipd(8) and membership-keeper(8). The mbr pages come
/// from the command tree, so they always match the program.
/// </summary>
internal static class ManPages
{
    private const string ManualName = "Membership";

    /// <summary>The options of every command that contacts a daemon.</summary>
    public static readonly string[] ConnectionOptions = ["--json", "--socket", "--timeout", "--tls-ca", "--tls-cert", "--tls-key"];

    /// <summary>The environment variables that <c>mbr</c> reads.</summary>
    public static readonly (string Name, string Meaning)[] Environment =
    [
        ("MBR_SOCKET", "The daemon's Unix socket, or https://HOST:PORT of a remote daemon. Overridden by --socket."),
        (TlsFiles.AuthoritiesVariable,
            $"PEM file of the CA certificates used to verify a remote daemon. Overridden by {TlsOptions.CaOptionName}."),
        (TlsFiles.CertificateVariable,
            $"PEM file of your client certificate for a remote daemon. Overridden by {TlsOptions.CertificateOptionName}."),
        (TlsFiles.KeyVariable, $"PEM file of the client certificate's private key. Overridden by {TlsOptions.KeyOptionName}."),
        ("MBR_DAEMON", "Path of the membershipd executable for mbr demo and mbr replay, if it is not in the same directory as mbr."),
        ("MBR_DAEMON_UID", "An additional user ID that the daemon is trusted to run as. Root and your own user are always trusted."),
        ("MBR_KEEPER", "The keeper's socket, for mbr lock run."),
        ("VISUAL, EDITOR", "The editor of mbr config edit. The default is vi."),
        ("TMPDIR", "The directory of the copy that mbr config edit opens. The default is /var/tmp."),
        ("MBR_DEBUG", "If set, print the underlying exception after an error."),
        ("NO_COLOR", "If set, disable colour. TERM=dumb disables both colour and redrawing. "
            + "Output that does not go to a terminal is always plain and keeps every column."),
    ];

    private static readonly (string Name, string Meaning)[] Files =
    [
        (ConfigCommands.DefaultFile, "The configuration file, identical on all nodes."),
        (CommonOptions.DefaultSocket, "The daemon's Unix socket."),
        ("/var/lib/membership", "The daemon's state directory, which persists across restarts."),
    ];

    /// <summary>Returns the file name and roff source of every manual page.</summary>
    public static IReadOnlyList<(string File, string Text)> RenderAll(CommandDescriptor root) =>
    [
        ("mbr.1", RenderRootPage(root)),
        .. root.Subcommands.Select(command => ($"mbr-{command.Name}.1", RenderCommandPage(command))),
        ("membership.yaml.5", ConfigurationManPage.Render()),
        ("membershipd.8", DaemonManPage.Render()),
        ("membership-keeper.8", KeeperManPage.Render()),
    ];

    private static string RenderRootPage(CommandDescriptor root)
    {
        var page = StartPage("mbr", root.Description);
        page.AddSection("SYNOPSIS").AddSynopsis("mbr", ["[COMMAND]", "[OPTIONS]"]);
        page.AddSection("DESCRIPTION")
            .AddText("mbr queries the local daemon, membershipd(8), and prints the response as text, or as JSON with --json. " +
                "Without a command it runs mbr status. Options must follow the command.");
        page.AddSection("COMMANDS");
        foreach (var command in root.SelfAndDescendants().Where(static command => command is { HasAction: true, Path.Length: > 0 }))
            page.AddTerm($"mbr {command.Path}", FormatArguments(command), DescribeWithAliases(command));
        page.AddSection("DAEMON CONNECTION OPTIONS");
        foreach (var option in root.Options.Where(static option => ConnectionOptions.Contains(option.Name)))
            AddOption(page, option);
        AddExitCodes(page);
        page.AddSection("ERRORS").AddText(
            "Errors are printed to standard error as a code and a message, followed by the cause and the fix. "
            + "Run mbr explain CODE for details. " +
                "With --json, an error is one object with the same fields.");
        AddTerms(page, "ENVIRONMENT", Environment);
        AddTerms(page, "FILES", Files);
        return FinishPage(page, [.. root.Subcommands.Select(static command => $"mbr-{command.Name}(1)"), "membershipd(8)"]);
    }

    private static string RenderCommandPage(CommandDescriptor topLevelCommand)
    {
        var page = StartPage($"mbr-{topLevelCommand.Name}", topLevelCommand.Description);
        page.AddSection("SYNOPSIS");
        var subcommands = topLevelCommand.SelfAndDescendants().Where(static command => command.HasAction).ToList();
        foreach (var subcommand in subcommands)
            page.AddSynopsis(
                $"mbr {subcommand.Path}",
                subcommand.Options.Select(FormatUsage).Append(FormatArguments(subcommand)).Where(static part => part.Length > 0));
        page.AddSection("DESCRIPTION").AddText(topLevelCommand.Description);
        AddNotes(page, topLevelCommand);
        foreach (var subcommand in subcommands)
        {
            if (subcommand != topLevelCommand)
                AddNotes(page.AddSubsection($"mbr {subcommand.Path}").AddText(DescribeWithAliases(subcommand)), subcommand);
            foreach (var argument in subcommand.Arguments)
                page.AddTerm(argument.Name, "", DescribeWithChoices(argument));
            foreach (var option in subcommand.Options)
                AddOption(page, option);
        }
        AddExitCodes(page);
        return FinishPage(page, ["mbr(1)", "membershipd(8)"]);
    }

    /// <summary>Starts a manual page with its title and NAME section.</summary>
    public static RoffBuilder StartPage(string name, string description, int section = 1) =>
        new RoffBuilder(name, section, VersionCommand.CurrentVersion, ManualName)
            .AddSection("NAME")
            .AddText($"{name} - {CompletionCandidates.FirstSentence(description)}");

    /// <summary>Adds a section that lists terms and their descriptions.</summary>
    public static void AddTerms(RoffBuilder page, string title, IEnumerable<(string Name, string Meaning)> terms)
    {
        page.AddSection(title);
        foreach (var (name, meaning) in terms)
            page.AddTerm(name, "", meaning);
    }

    /// <summary>Adds the SEE ALSO section and returns the finished page.</summary>
    public static string FinishPage(RoffBuilder page, IEnumerable<string> pages) =>
        page.AddSection("SEE ALSO").AddText(string.Join(", ", pages)).ToString();

    private static void AddNotes(RoffBuilder page, CommandDescriptor command)
    {
        foreach (var paragraph in CommandNotes.For(command.Path)) page.AddParagraph(ReferenceMarkdown.ToPlainText(paragraph));
    }

    private static void AddExitCodes(RoffBuilder page) =>
        AddTerms(
            page, "EXIT STATUS",
            ExitCode.All.Select(static code => (code.Code.ToString(CultureInfo.InvariantCulture), ToSentence(code.Meaning))));

    private static void AddOption(RoffBuilder page, OptionDescriptor option) =>
        page.AddTerm(
            string.Join(", ", option.Aliases.Where(static alias => alias != "-?" && !alias.StartsWith('/')).Prepend(option.Name)),
            option.ValueName ?? "", DescribeWithChoices(option));

    private static string DescribeWithAliases(CommandDescriptor command) =>
        command.Description + string.Concat(command.AllPaths.Skip(1).Select(static path => $" Alias: mbr {path}."));

    /// <summary>Returns the help text of an option, followed by its choices and its default.</summary>
    public static string DescribeWithChoices(OptionDescriptor option) =>
        option.Description
        + (option.Choices.Count is > 0 and < 12 ? $" One of {string.Join(", ", option.Choices)}." : "")
        + (option.Default is { Length: > 0 } value ? $" [default: {value}]" : "");

    private static string FormatUsage(OptionDescriptor option)
    {
        var usage = option.ValueName is null ? option.Name : $"{option.Name} {option.ValueName}";
        return option.IsRequired ? usage : $"[{usage}]";
    }

    /// <summary>Returns the positional arguments of a command as its synopsis shows them.</summary>
    public static string FormatArguments(CommandDescriptor command) =>
        string.Join(' ', command.Arguments.Select(static argument => argument.IsRequired ? argument.Name : $"[{argument.Name}]"));

    private static string ToSentence(string text) => $"{char.ToUpperInvariant(text[0])}{text[1..]}.";
}
