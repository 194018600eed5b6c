using Membership.Changes;
using Membership.Client;

namespace Membership.Cli.Configuration;

/// <summary>A <see cref="ConfigurationClient"/> that belongs to one command, and owns its connection.</summary>
internal sealed class ManagedConfigurationClient(CommandContext context, MembershipClient daemon)
    : ConfigurationClient(daemon, context.Timeout, context.Host.Time), IAsyncDisposable
{
    /// <summary>The command that uses this client.</summary>
    public CommandContext Context => context;

    /// <summary>Connects to the command's daemon.</summary>
    public static async Task<ManagedConfigurationClient> ConnectAsync(CommandContext context, CancellationToken cancellationToken) =>
        new(context, await context.ConnectAsync(cancellationToken));

    public ValueTask DisposeAsync() => Daemon.DisposeAsync();
}
