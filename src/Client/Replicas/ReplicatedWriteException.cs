namespace Membership.Client;

/// <summary>The exception that is thrown when a write to replicated state was not applied, or when its outcome is unknown.</summary>
public sealed class ReplicatedWriteException : MembershipException
{
    /// <summary>Creates the exception, stating whether the write may still have been applied.</summary>
    public ReplicatedWriteException(MembershipReason reason, bool isIndeterminate, string message)
        : base(reason, message) => IsIndeterminate = isIndeterminate;

    /// <summary>Whether the write may have been applied or may still be. If false, it is safe to repeat.</summary>
    public bool IsIndeterminate { get; }

    internal static ReplicatedWriteException InDoubt(MembershipReason reason, string cause) =>
        new(reason, true, $"It is not known whether the write was or will be applied. {cause}");

    internal static ReplicatedWriteException NotApplied(MembershipReason reason, string cause) =>
        new(reason, false, $"The write was not applied. {cause}");
}
