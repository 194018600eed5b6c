namespace Membership.Failover;

/// <content>What users see of the table.</content>
public sealed partial class FailoverNode
{
    private FailoverState Describe() => _table.Describe(_isLive, _place) with { Self = _self, LocalResources = [.. _held.Keys] };
}
