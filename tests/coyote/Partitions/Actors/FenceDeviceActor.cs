using Membership.KeeperContract;

namespace Membership.Partitions.Actors;

/// <summary>The switched outlet of one node, on a network of its own. It may be slow, ignore a command, or not answer.</summary>
internal sealed class FenceDeviceActor : ClusterActor
{
    private readonly Queue<(Instant At, FenceRequest Request)> _requests = new();
    private bool _isOn = true;
    private bool _isHealed;

    protected override Instant Deadline => _requests.TryPeek(out var next) ? next.At : Instant.Never;

    private ActorId Node => Cluster.Hosts[Cluster.FenceDevices.IndexOf(Id)];

    protected override void Handle(Event e)
    {
        switch (e)
        {
            case FenceRequest request:
                _requests.Enqueue((Now + TimeSpan.FromMilliseconds(Choose(0, 100, 800)), request));
                break;
            case Outlet { Cause: { } request } outlet:
                Send(request.Sender, new FenceResult(request, outlet.IsOn ? PowerStatus.On : PowerStatus.Off));
                break;
            case Heal:   // an operator powers the node on, because the node that fenced it may have crashed since
                (_isHealed, _isOn) = (true, true);
                Send(Node, new Outlet(_isOn, null));
                break;
        }

        while (Deadline <= Now) Execute(_requests.Dequeue().Request);
    }

    private void Execute(FenceRequest request)
    {
        if (Now >= request.Deadline || ChooseFailure()) return;
        if (request.Order.Action != FenceAction.QueryStatus && !ChooseFailure()) _isOn = request.Order.Action == FenceAction.PowerOn;
        Send(Node, new Outlet(_isOn, request));
    }

    private bool ChooseFailure() => !_isHealed && !Topology.HasSingleFailure && RandomInteger(6) == 0;
}
