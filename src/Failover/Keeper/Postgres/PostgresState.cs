using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>The state of one copy. Only <see cref="PostgresData"/> changes it.</summary>
internal abstract record PostgresState
{
    /// <summary>Why the copy must not follow the last primary with which it was compared, or null.</summary>
    public string? Divergence { get; init; }

    /// <summary>A database that no cluster has opened stays shut down until it is promoted, to keep its unlogged tables.</summary>
    public sealed record Unopened(CopyLogPosition End) : PostgresState;

    /// <summary>The server runs as a standby, or is started as one by the next observation.</summary>
    public sealed record Standby : PostgresState
    {
        /// <summary>The position of the primary when the copy began to follow it.</summary>
        public ulong CatchUpGoal { get; init; }

        /// <summary>The postmaster that has reached that position. Any other is cold.</summary>
        public ProcessKey? CaughtUp { get; init; }

        /// <inheritdoc cref="CopyObservation.CannotConnect"/>
        public bool CannotConnect { get; init; }

        /// <summary>An operator has chosen this data for a promotion, whatever it lacks.</summary>
        public bool IsClaimed { get; init; }
    }

    public sealed record Primary(PostgresPrimary Work) : PostgresState;

    /// <summary>The former primary has shut down, except for its archiver. Its successor need not wait for that.</summary>
    public sealed record Archiving(long Since) : PostgresState;
}
