using Membership.Quorum;

namespace Membership.Daemon.Tests.Witness;

/// <content>
/// Changes of terms, as far as the witness is concerned: a ring that has its votes proposes one, each member writes it down and says so to the witness, and it is in force when all have, and
/// the witness has told one that still has its votes. From then on nobody may have the votes who knows nothing of it: by the newer terms others may go on without the witness.
/// </content>
internal sealed partial class WitnessWorld
{
    private const double WriteSeconds = 0.3;

    private ulong _inForce;

    public string? TermsViolation { get; private set; }

    /// <summary>Changes that came into force.</summary>
    public int Changes { get; private set; }

    private void Agree()
    {
        foreach (var ring in _nodes.Where(node => node.IsUp && node.Ring is not null).Select(node => node.Ring!).Distinct()) // not null, as just asked
        {
            Node[] members = [.. _nodes.Where(node => node.IsUp && node.Ring == ring)];
            if (members.Length < ring.Members.Count) continue;
            if (!ring.IsTogether) Merge(ring, members);
            var voters = members.Where(node => node.Lease?.CurrentResponse is { IsGranted: true }).ToArray();
            if (voters.Length == 0) continue;
            if (ring.Proposed == 0 && Happens(0.3)) Propose(ring, members, voters.Max(node => node.Lease!.CurrentResponse!.Epoch)); // it believes in one
            else if (ring.Proposed != 0 && members.All(node => node.Terms >= ring.Proposed) && voters.Any(node => node.Lease!.VotingNumber >= ring.Proposed)) BeginTerms(ring);
        }

        foreach (var node in _nodes.Where(node => node.Lease?.CurrentResponse is { IsGranted: true }))
        {
            var known = _nodes.Where(other => node.Ring!.Members.Any(member => member.Node == other.Id)).Max(other => other.Terms); // who believes has a ring
            if (known < _inForce) TermsViolation ??= $"at {_now:0.00}: node {node.Id} has the votes for {node.Ring!.Id}, which knows terms {known}; in force are {_inForce}";
        }
    }

    private void Merge(RingView ring, Node[] members)
    {
        ring.IsTogether = true;
        Write(members, members.Max(node => node.Terms));
    }

    private void Propose(RingView ring, Node[] members, ulong grant)
    {
        ring.Proposed = Math.Max(members.Max(node => Math.Max(node.Terms, node.Lease!.VotingNumber)), grant << VotingConfiguration.GrantNumberShift) + 1; // they are up
        Write(members, ring.Proposed);
    }

    private void BeginTerms(RingView ring)
    {
        (_inForce, ring.Proposed) = (ring.Proposed, 0);
        Changes++;
    }

    private void Write(Node[] members, ulong terms)
    {
        foreach (var node in members)
        {
            var boot = node.Boot;
            _wire.Add((_now + (_random.NextDouble() * WriteSeconds), () => Written(node, boot, terms)));
        }
    }

    private static void Written(Node node, ulong boot, ulong terms)
    {
        if (!node.IsUp || node.Boot != boot || node.Terms >= terms) return;
        node.Terms = terms;
        if (node.Observation is { } seen) node.Lease!.Observe(node.Observation = seen with { VotingNumber = terms }); // it is up
    }
}
