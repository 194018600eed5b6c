using Membership.Cli.Groups;
using Membership.Client;

namespace Membership.Cli.Bench;

/// <summary>Group members that never read their messages. The daemon must disconnect them without affecting other members.</summary>
internal sealed class StalledGroupMembers(CommandContext context, string group) : IAsyncDisposable
{
    private readonly CommandContext _context = context with { ClientName = "mbr bench stalled" };
    private readonly List<MembershipClient> _members = [];

    /// <summary>Adds members, each with its own connection, until there are <paramref name="count"/>.</summary>
    public async Task JoinAsync(int count, CancellationToken cancellationToken)
    {
        while (_members.Count < count)
        {
            _members.Add(await _context.ConnectAsync(cancellationToken));
            await GroupCommands.JoinAsync(_context, _members[^1], group, new GroupOptions(), cancellationToken);
        }
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(_members.Select(static member => member.DisposeAsync().AsTask()));
}
