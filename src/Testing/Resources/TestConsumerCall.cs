using Membership.Requests;
using Membership.V1;

namespace Membership.Testing;

/// <summary>One client's offer to serve a resource on a test node. Accessed under the world's lock.</summary>
/// <remarks>
/// As for locks, the node renews the lease on the client's behalf in virtual time. The client gets a lease that never expires on its real
/// clock, and a lease of zero when the virtual one has ended.
/// </remarks>
internal sealed class TestConsumerCall(string name, TestApplication? application, Action<ServeResponse> send)
{
    private ulong? _run;
    private bool _hasStarted;
    private bool _isStopping;

    public ResourceServingClient Client { get; } = new(name);

    public TestApplication? Application => application;

    /// <summary>Returns whether a client that runs with this fencing token has followed all commands and reported the result.</summary>
    public bool IsInStepWith(ulong? runningToken) => runningToken == _run && (_run is null || (_hasStarted && !_isStopping));

    public void HandleRequest(ServeRequest request, ConsumerResourceTable table, LeaseClockReading time)
    {
        if (request.Ask is { } ask)
        {
            send(new ServeResponse { Time = new ServeTime { Hold = ask.Hold, Sent = ask.Sent, RunMs = int.MaxValue } });
        }
        else if (request.Started is { } started)
        {
            _hasStarted |= started.Hold == _run;
            table.HandleStarted(Client, started);
        }
        else if (request.Ended is { } ended)
        {
            if (ended.Hold == _run) _run = null;
            table.HandleEnded(Client, ended, time);
        }
    }

    public void RenewLease(ConsumerResourceTable table, LeaseClockReading time)
    {
        if (_run is { } run) table.HandleRenewalRequest(Client, new ServeAsk { Hold = run }, time);
    }

    /// <summary>Passes the table's commands to the client.</summary>
    public void ForwardResponses()
    {
        while (Client.Responses.TryRead(out var response))
        {
            if (response.Start is { } start) (_run, _hasStarted, _isStopping) = (start.Hold, false, false);
            if (response.Stop is { } stop && stop.Hold == _run) _isStopping = true;
            if (response.Time is null) send(response);
            else if (response.Time.RunMs == 0) ExpireLease();
        }
    }

    public void ExpireLease()
    {
        if (_run is not { } run || _isStopping) return;
        _isStopping = true;
        send(new ServeResponse { Time = new ServeTime { Hold = run } });
    }
}
