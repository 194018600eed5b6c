namespace Membership.Failover;

/// <summary>What a keeper's policy means for the resource table (docs/internals/protocol/grace.md).</summary>
internal static class LeaseExpiryPolicyExtensions
{
    extension(LeaseExpiryPolicy policy)
    {
        /// <summary>The terms that the table must have on disk before the keeper may use this policy.</summary>
        public LeaseExpiryTerms RequiredTerms => policy switch
        {
            { Guarded: true, Grace: { } grace } => LeaseExpiryTerms.Create(LeaseExpiryKind.Guarded, grace),
            { Guarded: true } => LeaseExpiryTerms.Unlimited,
            { Timed: true, Grace: { } grace } => LeaseExpiryTerms.Create(LeaseExpiryKind.Timed, grace),
            _ => default,
        };
    }
}
