using Membership.Links;

namespace Membership.Node;

/// <content>The host's control over protocol upgrades.</content>
public sealed partial class MembershipNode
{
    /// <summary>
    /// Sets the highest protocol version that this node offers for an upgrade; null, the default, removes the limit. A version that is
    /// already active is not affected. May be called before <see cref="Start"/>.
    /// </summary>
    public void LimitProtocolUpgrade(Instant now, uint? highest, INodeEffects effects)
    {
        if (View is null)
        {
            // Nothing is sent before the first view, and the other layers may not have started yet.
            _quorum.LimitProtocolUpgrade(highest, _wiring);
            return;
        }

        BeginInput(now, effects);
        _quorum.LimitProtocolUpgrade(highest, _wiring);
        EndInput();
    }
}
