namespace Membership.Failover;

/// <summary>What a keeper's policy means for the resource table (docs/internals/protocol/grace.md).</summary>
internal static class LeaseExpiryPolicyExtensions
{
    extension(LeaseExpiryPolicy policy)
    {
        /// <summary>The terms that the table must have on disk before the keeper may use this policy.</summary>
        public LapseTerms RequiredTerms => policy switch
        {
            { Guarded: true, Grace: { } grace } => LapseTerms.Create(LapseKind.Guarded, grace),
            { Guarded: true } => LapseTerms.Unlimited,
            { Timed: true, Grace: { } grace } => LapseTerms.Create(LapseKind.Timed, grace),
            _ => default,
        };
    }
}
