using System.CommandLine;
using System.Globalization;
using Membership.Changes;
using Membership.Configuration;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>Implements <c>mbr config versions</c>.</summary>
internal static class ConfigVersionsCommand
{
    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var command = new Command("versions", "List the versions of the managed configuration and what each one has changed.");
        var files = new NodeFileOptions(command);
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            try
            {
                await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
                await WriteAsync(
                    context, await client.GetStateAsync(cancellationToken), number => client.FindBundleAsync(number, cancellationToken));
            }
            catch (CliException error)
                when (files.IsDaemonStopped(error, context, parse) && files.Open(parse) is { Files.IsManaged: true } local)
            {
                await WriteAsync(context, local.ReadState(), number => Task.FromResult(local.Find(number)));
            }

            return ExitCode.Ok;
        });
    }

    private static async Task WriteAsync(CommandContext context, ManagedConfiguration state, Func<ulong, Task<BundleContent?>> find)
    {
        if (!state.Managed) throw new CliException(ErrorCatalogue.NotManaged);
        Dictionary<ulong, string> changes = [];
        foreach (var number in state.Stored.Select(static each => each.Version))
            changes[number] = ChangeSummary.Describe(await find(number - 1), await find(number));
        context.WriteResult(
            () => ConfigurationVersionsJson.From(state, ListNodes(state), changes), () => Draw(context.Host, state, changes));
    }

    private static IEnumerable<NodeProgress> ListNodes(ManagedConfiguration state) =>
        state.Desired is { } desired ? state.Nodes.Select(node => NodeProgress.From(node, desired.Version)) : [];

    private static Screen Draw(CliHost host, ManagedConfiguration state, Dictionary<ulong, string> changes)
    {
        var screen = new Screen(host.Terminal);
        screen.AddLine(new StyledSpan(state.Desired is { } desired
            ? $"version {desired.Version} by {desired.Author} is {(state.Active ? "active" : "committed, but not active yet")}"
            : state.Nodes.Count > 0 && state.InstalledVersion > 0
                ? $"the files are version {state.InstalledVersion} of an earlier cluster; this one has not applied a version yet"
            : state.InstalledVersion > 0 ? $"version {state.InstalledVersion} is installed; the daemon is not running"
            : "no version has been applied yet"));
        foreach (var node in ListNodes(state)) screen.AddLine(new StyledSpan($"  {node}"));
        if (state.Edited) screen.AddLine(new StyledSpan($"{state.File} was edited by hand; see mbr config apply", TextStyle.Warning));
        if (state.Stored.Count == 0) return screen;

        var table = new Table("VERSION", "STORED", "AUTHOR", "CHANGE");
        foreach (var version in state.Stored)
        {
            var stored = TimeZoneInfo.ConvertTime(DateTimeOffset.FromUnixTimeMilliseconds(version.StoredUnixMs), host.Time.LocalTimeZone);
            table.AddRow(
                new StyledSpan($"{version.Version}"), new StyledSpan(stored.ToString("yyyy-MM-dd HH:mm:ss", CultureInfo.InvariantCulture)),
                new StyledSpan(version.Author), new StyledSpan(changes[version.Version]));
        }

        screen.AddLine();
        table.WriteTo(screen);
        return screen;
    }
}
