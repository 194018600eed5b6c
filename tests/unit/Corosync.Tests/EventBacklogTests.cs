using Membership.Corosync.Ipc;

namespace Membership.Corosync.Tests;

public class EventBacklogTests
{
    private readonly List<byte> _received = [];
    private readonly EventBacklog _backlog;
    private bool _isReading = true;

    public EventBacklogTests() => _backlog = new EventBacklog(message =>
    {
        if (_isReading) _received.Add(message[0]);
        return _isReading;
    });

    [Fact]
    public void New_event_does_not_overtake_a_queued_one()
    {
        _isReading = false;
        _backlog.TryAdd([1]);
        _isReading = true;
        _backlog.TryAdd([2]);

        _backlog.Flush();

        Assert.Equal([1, 2], _received);
        Assert.Equal(0, _backlog.Bytes);
    }

    [Fact]
    public void Events_wait_until_their_ring_is_released()
    {
        _backlog.Ring = 8;
        _backlog.TryAdd([1]);
        _backlog.Ring = 12;
        _backlog.TryAdd([2]);
        Assert.False(_backlog.Flush());

        _backlog.ReleasedRing = 8;
        _backlog.Flush();

        Assert.Equal([1], _received);
    }

    [Fact]
    public void Client_that_never_reads_costs_bounded_memory()
    {
        _isReading = false;
        var message = new byte[1 << 20];

        Assert.Equal(64, Enumerable.Range(0, 100).Count(_ => _backlog.TryAdd(message)));
    }
}
