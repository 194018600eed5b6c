using Membership.Links;

namespace Membership.Quorum;

/// <summary>What happens next to a resource or to quorum. A wait has a deadline or a remedy (invariant I116).</summary>
public abstract record Outlook
{
    private Outlook(IEnumerable<Remedy> remedies) =>
        Remedies = [.. remedies.DistinctBy(static each => (each.Kind, each.Resource, each.Node)).OrderBy(static each => each.Kind)];

    /// <summary>What an operator can do, with the least harmful first.</summary>
    public IReadOnlyList<Remedy> Remedies { get; }

    /// <summary>The resource serves, or the partition has quorum. Any remedies are for a change that cannot go ahead.</summary>
    public sealed record Serving : Outlook
    {
        public Serving(params IEnumerable<Remedy> remedies)
            : base(remedies)
        {
        }

        public static Serving Plain { get; } = new();
    }

    /// <summary>The cluster is not meant to run the resource now. The remedies end that, for the sake of those that wait for it.</summary>
    public sealed record Idle : Outlook
    {
        public Idle(params IEnumerable<Remedy> remedies)
            : base(remedies)
        {
        }
    }

    /// <summary>The cluster acts by itself. The remedies end the wait early, or after a missed deadline.</summary>
    public sealed record Until : Outlook
    {
        public Until(Wait wait, Instant deadline, params IEnumerable<Remedy> remedies)
            : base(remedies) => (Wait, Deadline) = (wait, deadline);

        public Wait Wait { get; }

        /// <summary>When the wait has ended, by this node's clock. Another wait may follow.</summary>
        public Instant Deadline { get; }

        public void Deconstruct(out Wait wait, out Instant deadline) => (wait, deadline) = (Wait, Deadline);
    }

    /// <summary>Nothing changes until an operator applies a remedy or the fault ends.</summary>
    public sealed record Needs : Outlook
    {
        public Needs(params IEnumerable<Remedy> remedies)
            : base(remedies) => Invariant.Holds(Remedies.Count > 0, "I116", $"a wait without a deadline has a remedy");
    }
}
