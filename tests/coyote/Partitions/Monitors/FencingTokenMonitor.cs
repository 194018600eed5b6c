namespace Membership.Partitions.Monitors;

/// <summary>I45: a holder's token exceeds that of every earlier holder in a conflicting mode, even after all nodes restart.</summary>
internal sealed class FencingTokenMonitor : SafetyMonitor
{
    public sealed class Granted(string host, bool isShared, ulong token) : Event
    {
        public string Host => host;

        public bool IsShared => isShared;

        public ulong Token => token;
    }

    private ulong _highest;
    private ulong _highestExclusive;

    [Start]
    [OnEventDoAction(typeof(Granted), nameof(OnGranted))]
    private sealed class Watching : State;

    private void OnGranted(Event e)
    {
        var grant = (Granted)e;
        var earlier = grant.IsShared ? _highestExclusive : _highest;
        if (grant.Token <= earlier) Fail($"{grant.Host} got token {grant.Token:x} after a conflicting holder had {earlier:x}");
        _highest = Math.Max(_highest, grant.Token);
        if (!grant.IsShared) _highestExclusive = grant.Token;
    }
}
