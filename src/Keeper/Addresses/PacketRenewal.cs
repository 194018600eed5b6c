using System.Net.Sockets;
using System.Security.Cryptography;

namespace Membership.Keeper.Addresses;

/// <summary>Renews the lease of one guard table by frames on the loopback interface, so that the rule set does not change.</summary>
/// <remarks>
/// A renewal carries a ticket that the kernel had before the remaining lease was read, and selects a timeout that is shorter than the
/// remaining lease by at least the ticket's lifetime. The kernel ignores a frame whose ticket has expired. So however long a frame is
/// delayed, the timeout that it starts ends no later than the lease. One caller at a time.
/// </remarks>
internal sealed class PacketRenewal : IDisposable
{
    private const int SocketLevel = 1;
    private const int MarkOption = 36;   // SO_MARK, which needs CAP_NET_ADMIN or CAP_NET_RAW
    private const int AttemptsMax = 3;

    /// <summary>The kernel counts timeouts in ticks of up to this length.</summary>
    private const int TickMilliseconds = 10;

    private readonly PacketFilter _filter;
    private readonly GuardTable _table;
    private readonly Socket _socket;
    private int _ticket;

    private PacketRenewal(PacketFilter filter, GuardTable table, Socket socket) => (_filter, _table, _socket) = (filter, table, socket);

    /// <summary>Adds the rules for renewals to a table that has none yet.</summary>
    /// <exception cref="ResourceException">The kernel lacks what is needed.</exception>
    public static PacketRenewal Install(PacketFilter filter, GuardTable table)
    {
        Socket? socket = null;
        try
        {
            // The mark also keeps apart the frames for different tables, of this keeper or another.
            var mark = RandomNumberGenerator.GetInt32(1 << 16, int.MaxValue);
            socket = new Socket(AddressFamily.Packet, SocketType.Raw, 0) { Blocking = false };
            socket.SetRawSocketOption(SocketLevel, MarkOption, BitConverter.GetBytes(mark));
            socket.Bind(new LinkEndPoint(protocol: 0, GuardTable.Loopback));
            if (filter.Commit(GuardTable.Transaction(table.Renewals(mark))) is not 0 and var errno)
                throw new ResourceException(Posix.Describe(errno));
            return new PacketRenewal(filter, table, socket);
        }
        catch (Exception e) when (e is SocketException or ResourceException)
        {
            socket?.Dispose();
            throw new ResourceException(e.Message);
        }
    }

    /// <summary>False if the kernel has not taken the renewal, for example because the table's lease is over.</summary>
    /// <param name="rest">Reads the milliseconds that remain of the lease.</param>
    /// <param name="limit">The longest timeout to select.</param>
    public bool TryRenew(Func<long> rest, long limit)
    {
        for (var attempt = 0; attempt < AttemptsMax; attempt++)
        {
            if (TryIssue() is not { } ticket) continue;
            if (RenewalFrames.StepWithin(Math.Min(rest() - RenewalFrames.TicketMilliseconds, limit)) is not { } step) return false;
            if (TryRedeem(ticket, step)) return true;
        }

        return false;
    }

    /// <summary>Returns a ticket that the kernel already has; null if its frame has not arrived or it has expired.</summary>
    public int? TryIssue() =>
        Send(++_ticket, RenewalFrames.Issue) && _filter.Remaining(_table.TicketQuestion(_ticket)) is not null ? _ticket : null;

    /// <summary>Restarts the lease with the timeout of this step, and checks that the kernel has done so.</summary>
    public bool TryRedeem(int ticket, int step)
    {
        var sent = TimeProvider.System.GetTimestamp();
        if (!Send(ticket, step) || _filter.Remaining(_table.LeaseQuestion()) is not { } remaining) return false;
        var elapsed = TimeProvider.System.GetElapsedTime(sent).TotalMilliseconds;
        var timeout = RenewalFrames.Timeouts[step - 1];
        return remaining <= timeout && remaining >= timeout - elapsed - (2 * TickMilliseconds);
    }

    public void Dispose() => _socket.Dispose();

    private bool Send(int ticket, int step)
    {
        _socket.Send(RenewalFrames.Frame(_table.EtherType, ticket, step), SocketFlags.None, out var error);
        return error is SocketError.Success;
    }
}
