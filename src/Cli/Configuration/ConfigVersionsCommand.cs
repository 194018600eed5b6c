using System.CommandLine;
using System.Globalization;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>Implements <c>mbr config versions</c>.</summary>
internal static class ConfigVersionsCommand
{
    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host) =>
        new Command("versions", "List the stored versions of the managed configuration, and the nodes that have installed the latest.")
            .WithDaemon(host, async (context, _, cancellationToken) =>
            {
                await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
                var state = await client.GetStateAsync(cancellationToken);
                if (!state.Managed) throw new CliException(ErrorCatalogue.NotManaged);
                context.WriteResult(() => ConfigurationVersionsJson.From(state, ListNodes(state)), () => Draw(host, state));
                return ExitCode.Ok;
            });

    private static IEnumerable<NodeProgress> ListNodes(ManagedConfiguration state) =>
        state.Desired is { } desired ? state.Nodes.Select(node => NodeProgress.From(node, desired.Version)) : [];

    private static Screen Draw(CliHost host, ManagedConfiguration state)
    {
        var screen = new Screen(host.Terminal);
        screen.AddLine(new StyledSpan(state.Desired is { } desired
            ? $"version {desired.Version} by {desired.Author} is {(state.Active ? "active" : "committed, but not active yet")}"
            : "no version has been applied yet"));
        foreach (var node in ListNodes(state)) screen.AddLine(new StyledSpan($"  {node}"));
        if (state.Edited) screen.AddLine(new StyledSpan($"{state.File} was edited by hand; see mbr config apply", TextStyle.Warning));
        if (state.Stored.Count == 0) return screen;

        var table = new Table("VERSION", "STORED", "AUTHOR");
        foreach (var version in state.Stored)
        {
            var stored = TimeZoneInfo.ConvertTime(DateTimeOffset.FromUnixTimeMilliseconds(version.StoredUnixMs), host.Time.LocalTimeZone);
            table.AddRow(
                new StyledSpan($"{version.Version}"), new StyledSpan(stored.ToString("yyyy-MM-dd HH:mm:ss", CultureInfo.InvariantCulture)),
                new StyledSpan(version.Author));
        }

        screen.AddLine();
        table.WriteTo(screen);
        return screen;
    }
}
