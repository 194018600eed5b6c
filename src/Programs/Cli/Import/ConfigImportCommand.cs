using System.CommandLine;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Membership.Changes.Editing;
using Membership.Cli.Configuration;
using Membership.Configuration;
using Membership.Import;
using Membership.Settings;
using Membership.Text;

namespace Membership.Cli.Import;

/// <summary>
/// Implements <c>mbr config import</c>, which converts a corosync, keepalived, heartbeat or ucarp configuration and generates a new cluster
/// key.
/// </summary>
internal static class ConfigImportCommand
{
    private static readonly TimeSpan DnsTimeout = TimeSpan.FromSeconds(3);

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var sources = new Argument<string[]>("SOURCE")
        {
            Description = "A heartbeat directory (/etc/ha.d), a keepalived.conf, an ldirectord.cf, a corosync.conf, "
                + "or a ucarp file or command line. "
                + "If the nodes have different files, give one source per node. "
                + "To import resources and fence devices, add Pacemaker's cib.xml after the corosync.conf.",
            Arity = ArgumentArity.ZeroOrMore,
            DefaultValueFactory = static _ => ["/etc/corosync/corosync.conf"],
        };
        var output = new Option<string?>("--out")
        {
            Description = "Directory to write membership.yaml and the cluster key to. Existing files are not overwritten.",
            HelpName = "DIR",
        };
        var cluster = new Option<string?>("--cluster")
        {
            Description = "The cluster name. Overrides the name in the imported files.",
            HelpName = "NAME",
        };
        var nodes = new Option<string?>("--nodes")
        {
            Description = "The nodes and their addresses, if the imported files do not contain them.",
            HelpName = "n1=10.0.0.1:5405,n2=...",
        };
        var addresses = new Option<string[]>("--address")
        {
            Description = "The IP address of a host name used in the imported files. Can be repeated.",
            HelpName = "NAME=ADDRESS",
        };
        var strict = new Option<bool>("--strict")
        {
            Description = "Write nothing if a resource or the fencing of a node cannot be imported. "
                + "By default the rest is written. The exit code is 65 either way.",
        };
        var keepAgents = new Option<bool>("--keep-agents")
        {
            Description = "Keep Pacemaker's IPaddr2 and Filesystem resources as type ocf, so that they can be adopted while they run.",
        };
        var coexist = new Option<bool>("--coexist")
        {
            Description = "Speak VRRP or CARP with the running keepalived or ucarp, to migrate one node at a time.",
        };
        var configIds = new Option<string?>("--config-ids")
        {
            Description = "The ids in keepalived's conditional lines, in the order of --nodes. By default they are the node names.",
            HelpName = "ID,ID",
        };
        var json = new Option<bool>("--json") { Description = "Write JSON instead of text." };
        var command = new Command(
            "import",
            "Convert a heartbeat, keepalived, ucarp, ldirectord, corosync or Pacemaker configuration to membership.yaml. "
            + "Prints the result, or with --out writes it to a directory together with a new key. "
            + "Reports lines that have no equivalent.")
        {
            sources, output, cluster, nodes, addresses, strict, keepAgents, coexist, configIds, json,
        };
        command.SetAction(async (parse, cancellationToken) =>
        {
            if (parse.GetValue(cluster) is { } name && !NodeListRules.IsValidName(name))
                throw new CliException(ErrorCatalogue.BadName, ("option", cluster.Name), ("value", name));
            var notes = new List<ImportNote>();
            var machine = host.InspectLocalHost();
            var imported = await ReadSourcesAsync(parse.GetRequiredValue(sources), notes, cancellationToken);
            var known = ParseAddressOptions(addresses.Name, parse.GetValue(addresses) ?? []);
            var explicitNodes = parse.GetValue(nodes) is { } list ? ParseNodesOption(list) : [];
            var found = explicitNodes.Count > 0 ? known : await ResolveHostNamesAsync(host, imported.HostNames, known, cancellationToken);
            var choices = new ImportOptions(parse.GetValue(cluster), explicitNodes, found)
            {
                Machine = machine,
                KeepsAgents = parse.GetValue(keepAgents),
                Coexists = parse.GetValue(coexist),
                ConfigIds = parse.GetValue(configIds)?.Split(',') ?? [],
                SecretDirectory = parse.GetValue(output) is { Length: > 0 } folder
                    ? Path.GetFullPath(folder)
                    : ImportOptions.DefaultSecretDirectory,
            };
            choices = await choices.WithInstalledAgentsAsync(imported, cancellationToken);
            CheckRouterOptions(imported, choices);
            var configuration = imported.Translate(choices, notes);
            if (configuration is not null)
                notes.AddRange(
                    LinkSubnetChecker.FindLinksSpanningNetworks(
                        [.. configuration.Nodes.Select(static node => (node.Name, (IReadOnlyList<LinkAddress>)[.. node.Links]))],
                        machine.Addresses)
                        .Select(text =>
                            new ImportNote(
                                0, imported.HasExplicitAddresses ? ImportNoteSeverity.Decision : ImportNoteSeverity.Mistake, text)));
            if (configuration is { Secrets: { Count: > 0 } secrets } && parse.GetValue(output) is null)
                notes.Add(new ImportNote(
                    0, ImportNoteSeverity.Decision,
                    $"passwords are not printed. "
                    + $"Import with --out to have them written, "
                    + $"or write each to its own file ({string.Join(", ", secrets.Select(static secret => secret.File))}) next to the new "
                    + $"configuration, with mode 0600"));
            if (parse.GetValue(strict))
                notes = notes.ConvertAll(static note => note.Omitted is null ? note : note with { Kind = ImportNoteSeverity.Mistake });
            notes = ImportNote.Sort(notes);
            await WriteNotesAsync(host, imported.Name, notes);
            if (configuration is null || notes.Exists(static note => note.IsError))
                throw CreateImportError(imported.Name, notes);
            return await WriteAsync(host, configuration, notes, parse.GetValue(output), parse.GetValue(json));
        });
        return command;
    }

    private static async Task<IImportableConfiguration> ReadSourcesAsync(
        string[] sources, List<ImportNote> notes, CancellationToken cancellationToken)
    {
        try
        {
            return await ImportSourceReader.ReadAsync(sources, notes, cancellationToken);
        }
        catch (ImportSourceException error)
        {
            throw error.File is { } file
                ? new CliException(ErrorCatalogue.CannotReadFile, error.InnerException, ("file", file), ("detail", error.Message))
                : new CliException(ErrorCatalogue.InvalidCommandLine, ("problem", error.Message), ("help", "mbr config import --help"));
        }
    }

    private static void CheckRouterOptions(IImportableConfiguration imported, ImportOptions options)
    {
        var problem = options.Coexists && !imported.CanCoexist ? "--coexist applies only to keepalived and ucarp"
            : options.ConfigIds.Count > 0 && (!imported.UsesConfigIds || options.ConfigIds.Count != options.Nodes.Count)
                ? "--config-ids needs a keepalived.conf, and one id for each node in --nodes"
            : null;
        if (problem is not null)
            throw new CliException(ErrorCatalogue.InvalidCommandLine, ("problem", problem), ("help", "mbr config import --help"));
    }

    private static async Task<int> WriteAsync(
        CliHost host, ImportedConfiguration configuration, List<ImportNote> notes, string? folder, bool isJson)
    {
        var text = configuration.Render(notes);

        // An invalid result is still written, because correcting it by hand is the way out.
        var errors = ConfigurationCheck.FindContentErrors(Path.Combine(folder ?? "", "membership.yaml"), Encoding.UTF8.GetBytes(text));
        notes.AddRange(errors.Select(static error =>
            new ImportNote(error.Line, ImportNoteSeverity.Mistake, $"{error.Path} {error.Text}".TrimStart()) { File = error.File }));
        string[] files = [];
        if (folder is not null)
        {
            var (written, key) = ConfigInitCommand.WriteFiles(folder, configuration.ClusterName, text, configuration.Secrets);
            files = [written, key, .. configuration.Secrets.Select(secret => Path.Combine(folder, secret.File))];
        }
        if (isJson)
            await host.Out.WriteLineAsync(JsonText.Format(ImportJson.From(configuration, text, files, notes)));
        else if (folder is null)
            await host.Out.WriteAsync(text);
        else
            await host.Out.WriteLineAsync(
                Escape.ForTerminal(
                    $"wrote {string.Join(" and ", files)} ({(files.Length > 2 ? "key and passwords" : "key")} with mode 0600) for "
                    + $"{Plural.Format(configuration.Nodes.Count, "node")}.") +
                    Escape.ForTerminal($" next: mbr config check {files[0]}"));
        var omitted = notes.Select(static note => note.Omitted?.Name).OfType<string>().Distinct().ToList();
        if (omitted.Count > 0)
            await host.Error.WriteLineAsync(Escape.ForTerminal(
                $"the configuration is incomplete: it lacks {omitted[0]}{(omitted.Count > 1 ? $" and {omitted.Count - 1} more" : "")}, "
                + "for the reasons above. Complete it before you use it"));
        if (errors.Count == 0) return omitted.Count == 0 ? ExitCode.Ok : ExitCode.BadData;
        await WriteNotesAsync(host, errors[0].File, notes.FindAll(static note => note.IsError));
        await host.Error.WriteLineAsync(
            $"the imported configuration is invalid: correct the {Plural.Format(errors.Count, "error")} above before you use it");
        return ExitCode.BadData;
    }

    // Notes with the same reason (the text from the first ": " on), such as all logging settings, are merged into one line so that they do
    // not bury the others. The generated file lists each note separately.
    private static async Task WriteNotesAsync(CliHost host, string file, List<ImportNote> notes)
    {
        foreach (var group in notes.GroupBy(
            static note => (note.File, note.Kind, Reason: note.Text[Math.Max(0, note.Text.IndexOf(": ", StringComparison.Ordinal))..])))
        {
            var (lines, subjects) =
                (group.Select(static note => note.Line), group.Select(note => note.Text[..^group.Key.Reason.Length]).Distinct());
            await host.Error.WriteLineAsync(Escape.ForTerminal(
                $"{(group.Key.File.Length > 0 ? group.Key.File : file)}{(lines.Any(static line => line > 0) ? $":{string.Join(',', lines.Distinct())}" : "")}: {SeverityPrefix(group.Key.Kind)}{string.Join(", ", subjects)}{group.Key.Reason}"));
        }
    }

    private static string SeverityPrefix(ImportNoteSeverity kind) => kind switch
    {
        ImportNoteSeverity.Mistake => "error: ",
        ImportNoteSeverity.Decision => "action needed: ",
        ImportNoteSeverity.Difference => "changed: ",
        _ => "",
    };

    private static CliException CreateImportError(string file, List<ImportNote> notes)
    {
        var errors = notes.FindAll(static note => note.IsError);
        return new CliException(ErrorCatalogue.ImportFailed,
            ("file", errors[0].File.Length > 0 ? errors[0].File : file), ("count", Plural.Format(errors.Count, "error")),
            ("place", errors[0].Line > 0 ? $"in line {errors[0].Line}" : "about the whole file"), ("problem", errors[0].Text));
    }

    // The importers identify nodes by the IP addresses in the imported files.
    private static List<ExplicitNode> ParseNodesOption(string text)
    {
        var nodes = ConfigInitCommand.ParseNodeList(text).ConvertAll(static node => new ExplicitNode(node.Name, node.Links));
        var named = nodes.SelectMany(static node => node.Links).Select(LinkAddress.Parse)
            .FirstOrDefault(static link => link.Address is null);
        return named is null ? nodes : throw ConfigInitCommand.CreateInvalidNodeListError(
            named.Host, "an import needs IP addresses; you can replace them with host names in the file that it writes");
    }

    private static Dictionary<string, IReadOnlyList<IPAddress>> ParseAddressOptions(string option, string[] given)
    {
        var addresses = new Dictionary<string, IReadOnlyList<IPAddress>>(StringComparer.Ordinal);
        foreach (var pair in given)
        {
            if (pair.Split('=', 2) is not [{ Length: > 0 } name, var text] || !AddressLiteral.TryParse(text, out var address)
                || address.Port != 0)
                throw new CliException(
                    ErrorCatalogue.InvalidCommandLine, ("problem", $"{option} {pair} is not NAME=ADDRESS"),
                    ("help", "mbr config import --help"));
            addresses[name] = [address.Address, .. addresses.GetValueOrDefault(name, [])];   // A host may have one address per network.
        }
        return addresses;
    }

    private static async Task<Dictionary<string, IReadOnlyList<IPAddress>>> ResolveHostNamesAsync(
        CliHost host, IReadOnlyList<string> names, Dictionary<string, IReadOnlyList<IPAddress>> known, CancellationToken cancellationToken)
    {
        using var limit = new CancellationTokenSource(DnsTimeout, host.Time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, limit.Token);
        foreach (var name in names.Where(name => !known.ContainsKey(name)))
        {
            if (IPAddress.TryParse(name, out _))
            {
                known[name] = []; // Do not resolve a numeric name: the resolver would read 010.0.0.1 as 8.0.0.1.
                continue;
            }
            try
            {
                known[name] = await Dns.GetHostAddressesAsync(name, linked.Token).WaitAsync(linked.Token);
            }
            catch (SocketException)
            {
                known[name] = []; // The importer later reports the unresolved name as an error, with its line number.
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                known[name] = []; // The DNS lookup timed out, so treat the name as unresolved.
            }
        }
        return known;
    }
}
