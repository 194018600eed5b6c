using System.CommandLine;
using Google.Protobuf;
using Membership.Changes;
using Membership.Configuration;
using Membership.Settings;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>Implements <c>mbr config rollback</c>.</summary>
/// <remarks>
/// Without quorum or a daemon, it restores only this node's file. The voters and their votes are in the state directory, which it never
/// changes, so a restored file cannot make a second partition quorate.
/// </remarks>
internal static class ConfigRollbackCommand
{
    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var number = new Argument<ulong?>("N")
        {
            Description = "The version to restore (default: the previous one). See mbr config versions.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var command = new Command(
            "rollback",
            "Apply an earlier configuration file as a new version. Secret files keep their present content. "
            + "Without quorum or a daemon, restore the file on this node only.") { number };
        var files = new NodeFileOptions(command);
        return ApplyOptions.AddTo(command, host, async (context, options, parse, cancellationToken) =>
        {
            var local = files.Open(parse);
            bool IsStopped(CliException error) => files.IsDaemonStopped(error, context, parse) && local.Files.IsManaged;
            if (await TryConnectAsync(context, IsStopped, cancellationToken) is not { } client)
            {
                Task<BundleContent?> Find(ulong version) => Task.FromResult(local.Find(version));
                await RestoreAsync(context, options, local.ReadState(), parse.GetValue(number), Find, cancellationToken);
                return;
            }

            await using (client) await RollBackAsync(client, options, parse.GetValue(number), cancellationToken);
        });
    }

    /// <summary>Returns null if the daemon of a managed node is not running.</summary>
    public static async Task<ManagedConfigurationClient?> TryConnectAsync(
        CommandContext context, Func<CliException, bool> isStopped, CancellationToken cancellationToken)
    {
        try
        {
            return await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
        }
        catch (CliException error) when (isStopped(error))
        {
            return null;
        }
    }

    private static async Task RollBackAsync(
        ManagedConfigurationClient client, ApplyOptions options, ulong? number, CancellationToken cancellationToken)
    {
        var context = client.Context;
        var quorum = await client.PollAsync(
            token => context.WithinTimeoutAsync("reading quorum", client.Daemon.GetQuorumAsync, token),
            static each => each.Quorate, context.Timeout, cancellationToken);
        var state = await client.GetInstalledStateAsync(cancellationToken);
        if (!quorum.Quorate)
        {
            await RestoreAsync(context, options, state, number, each => client.FindBundleAsync(each, cancellationToken), cancellationToken);
            return;
        }

        var version = Choose(number, state, state.Desired?.Version ?? 0);
        var earlier = await client.ReadBundleAsync(version, includeSecrets: false, cancellationToken);
        earlier.File = ByteString.CopyFrom(WitnessKey.KeepPresent(state.File, [.. earlier.File], [.. state.FileContent]));
        if (number is null && !options.MayOverwrite && !state.Edited
            && VersionStamp.HaveSameContent([.. earlier.File], [.. state.FileContent]))
            throw new CliException(
                ErrorCatalogue.NoSuchVersion,
                ("detail", $"version {version} has the same file, and a rollback keeps the secrets and keys. Name an earlier one"));
        if (!options.MayOverwrite)
            ConfigurationClient.ThrowIfEdited(state, path => path == state.File && DurableFile.HasContent(path, earlier.File.Span));
        var change = new ConfigurationChange(earlier.File, state.InstalledVersion);
        // This node's edited secrets are discarded like its edited file.
        if (options.MayOverwrite && await client.FindBundleAsync(state.InstalledVersion, cancellationToken) is { } installed)
            change = change with { Secrets = installed.Secrets };
        await new ApplyWorkflow(client, options, change).RunAsync(cancellationToken);
    }

    private static ulong Choose(ulong? number, ManagedConfiguration state, ulong latest) =>
        !state.Managed ? throw new CliException(ErrorCatalogue.NotManaged)
        : latest == 0 ? throw new CliException(ErrorCatalogue.NoSuchVersion, ("detail", "no version has been applied yet"))
        : number ?? latest - 1;

    /// <summary>
    /// The last change of an edited file is that edit, so the installed version is restored. A file that was already rolled back stays.
    /// </summary>
    private static async Task<ulong> ChooseLocallyAsync(ulong? number, ManagedConfiguration state, Func<ulong, Task<BundleContent?>> find)
    {
        var version = Choose(number, state, state.InstalledVersion);
        if (number is not null || !state.Edited) return version;
        return await find(version) is { } previous && DurableFile.HasContent(state.File, previous.File)
            ? version
            : state.InstalledVersion;
    }

    private static async Task RestoreAsync(
        CommandContext context, ApplyOptions options, ManagedConfiguration state, ulong? number, Func<ulong, Task<BundleContent?>> find,
        CancellationToken cancellationToken)
    {
        var installed = state.Managed ? (await find(state.InstalledVersion))?.File : null;
        async Task<BundleContent?> FindAsync(ulong each) =>
            await find(each) is { } found ? found with { File = WitnessKey.KeepPresent(state.File, found.File, installed) } : null;
        var version = await ChooseLocallyAsync(number, state, FindAsync);
        var earlier = await FindAsync(version);
        if (earlier is null) throw new CliException(ErrorCatalogue.NoSuchVersion, ("detail", $"this node does not have version {version}"));
        var present = File.Exists(state.File) ? DurableFile.Read(state.File) : [];
        var lines = RedactedDiff.Compare(DurableFile.Decode(present), DurableFile.Decode(earlier.File));
        var check = await ConfigurationCheck.CheckAsync(state.File, earlier.File, null);
        if (check.Errors is [var error, ..]) throw new CliException(ErrorCatalogue.ProposedConfigurationInvalid, ("detail", $"{error}"));
        Print(
        [
            .. lines.Select(static line => line.ToString()),
            .. (await AddedWarnings.ListAsync(present, check)).Select(static warning => $"warning: {warning}"),
            "warning: this node has no quorum or no daemon, so only its own file is restored. "
            + "The voters and the resources stay as they are until the cluster has agreed on the rollback.",
        ]);
        string[] next = options.IsDryRun ? [] : version == state.InstalledVersion ? ["run systemctl restart membershipd"] :
        [
            "do the same on the other nodes that cannot join, and run systemctl restart membershipd on each",
            $"when the cluster has quorum again, run on one of them: mbr config rollback {version}",
        ];
        if (!options.IsDryRun)
        {
            if (!options.IsConfirmed)
                await Prompt.RequireConfirmationAsync(context, $"Restore version {version} on this node only?", cancellationToken);
            Replace(state, present, earlier.File);
            LocalVersions.Of(state).SetStartsFromFile(version != state.InstalledVersion);
        }

        Print([options.IsDryRun ? "dry run: nothing was changed" : $"restored version {version} as {state.File}"]);
        Print([.. next.Select(static step => $"next: {step}")]);
        if (context.Json)
            await context.Host.Out.WriteLineAsync(JsonText.Format(
                new LocalRollbackJson(version, Local: true, Committed: false, !options.IsDryRun, lines.Select(LineChangeJson.From), next)));

        void Print(string[] output)
        {
            foreach (var line in context.Json ? [] : output) context.Host.Out.WriteLine(Escape.ForTerminal(line));
        }
    }

    /// <summary>A file that was edited by hand is in no version, so it is saved first.</summary>
    private static void Replace(ManagedConfiguration state, byte[] present, byte[] content)
    {
        if (present.AsSpan().SequenceEqual(content)) return;
        if (state.Edited && present.Length > 0)
            DurableFile.Write(InstalledVersion.NameCopy(state.File, present), present, NewFile.SecretMode);
        DurableFile.Write(state.File, content, NewFile.SecretMode);
    }
}
