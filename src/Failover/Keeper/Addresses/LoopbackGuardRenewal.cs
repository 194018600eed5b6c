using System.Net.Sockets;
using System.Security.Cryptography;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Addresses;

/// <summary>
/// Renews the lease timeout of one guard table by sending frames on the loopback interface, which leaves the rule set unchanged.
/// </summary>
/// <remarks>
/// Each renewal carries a short-lived ticket, which is registered in the kernel before the remaining lease is read. The renewal selects a
/// timeout that is shorter than the remaining lease by at least the ticket's lifetime. The kernel ignores a frame whose ticket has expired.
/// So however long a frame is delayed, the timeout that it starts ends no later than the lease. Not thread-safe.
/// </remarks>
internal sealed class LoopbackGuardRenewal : IDisposable
{
    private const int SocketLevel = 1;
    private const int MarkOption = 36;   // SO_MARK, which needs CAP_NET_ADMIN or CAP_NET_RAW
    private const int AttemptsMax = 3;

    /// <summary>The longest kernel timer tick, which limits the precision of timeouts.</summary>
    private const int KernelTickMaxMs = 10;

    private readonly NftablesConnection _filter;
    private readonly GuardTable _table;
    private readonly Socket _socket;
    private int _ticket;

    private LoopbackGuardRenewal(NftablesConnection filter, GuardTable table, Socket socket) =>
        (_filter, _table, _socket) = (filter, table, socket);

    /// <summary>Adds the renewal rules to a table that does not have them yet.</summary>
    /// <exception cref="ResourceException">The kernel does not support packet-based renewal.</exception>
    public static LoopbackGuardRenewal Install(NftablesConnection filter, GuardTable table)
    {
        Socket? socket = null;
        try
        {
            // The random packet mark also separates the frames of different tables, including those of other keepers.
            var mark = RandomNumberGenerator.GetInt32(1 << 16, int.MaxValue);
            socket = new Socket(AddressFamily.Packet, SocketType.Raw, 0) { Blocking = false };
            socket.SetRawSocketOption(SocketLevel, MarkOption, BitConverter.GetBytes(mark));
            socket.Bind(new PacketSocketEndPoint(protocol: 0, GuardTable.LoopbackInterfaceIndex));
            if (filter.Commit(GuardTable.BuildTransaction(table.BuildRenewalChain(mark))) is not 0 and var errno)
                throw new ResourceException(Libc.Describe(errno));
            return new LoopbackGuardRenewal(filter, table, socket);
        }
        catch (Exception e) when (e is SocketException or ResourceException)
        {
            socket?.Dispose();
            throw new ResourceException(e.Message);
        }
    }

    /// <summary>
    /// Tries to renew the table's timeout. Returns false if the kernel did not apply the renewal, for example because the timeout had
    /// expired.
    /// </summary>
    /// <param name="getRemainingMs">Returns the remaining lease in milliseconds.</param>
    /// <param name="limit">The longest timeout to select, in milliseconds.</param>
    public bool TryRenew(Func<long> getRemainingMs, long limit)
    {
        for (var attempt = 0; attempt < AttemptsMax; attempt++)
        {
            if (TryIssueTicket() is not { } ticket) continue;
            if (GuardRenewalFrames.FindStepWithin(Math.Min(getRemainingMs() - GuardRenewalFrames.TicketLifetimeMs, limit)) is not { } step)
                return false;
            if (TryRedeemTicket(ticket, step)) return true;
        }

        return false;
    }

    /// <summary>
    /// Issues a ticket and confirms that the kernel has it. Returns null if its frame has not arrived or the ticket has already expired.
    /// </summary>
    public int? TryIssueTicket() =>
        SendRenewalFrame(++_ticket, GuardRenewalFrames.IssueTicketStep)
            && _filter.QueryElementRemainingMs(_table.BuildTicketQuery(_ticket)) is not null
            ? _ticket
            : null;

    /// <summary>
    /// Uses a ticket to restart the lease element with the given step's timeout, and verifies that the kernel applied it.
    /// </summary>
    public bool TryRedeemTicket(int ticket, int step)
    {
        var sent = LeasePage.MonotonicNowNs;   // The kernel counts the timeout down on its own clock.
        if (!SendRenewalFrame(ticket, step) || _filter.QueryElementRemainingMs(_table.BuildLeaseQuery()) is not { } remaining) return false;
        var elapsed = (LeasePage.MonotonicNowNs - sent) / 1e6;
        var timeout = GuardRenewalFrames.SelectableTimeoutsMs[step - 1];
        return remaining <= timeout && remaining >= timeout - elapsed - (2 * KernelTickMaxMs);
    }

    public void Dispose() => _socket.Dispose();

    private bool SendRenewalFrame(int ticket, int step)
    {
        _socket.Send(GuardRenewalFrames.BuildFrame(_table.EtherType, ticket, step), SocketFlags.None, out var error);
        return error is SocketError.Success;
    }
}
