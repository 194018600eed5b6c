namespace Membership.Changes;

/// <summary>The ways in which an edit or a change can fail.</summary>
public enum ChangeError
{
    /// <summary>An argument is malformed, or names a setting that does not exist.</summary>
    BadArgument,

    /// <summary>The file, which is the subject, has a layout that cannot be edited.</summary>
    CannotEdit,

    /// <summary>The edit would make the file, which is the subject, invalid.</summary>
    EditRejected,

    /// <summary>The subject is no node. The detail lists the nodes.</summary>
    NoSuchNode,

    /// <summary>The subject is no resource. The detail lists the resources.</summary>
    NoSuchResource,

    NoSuchVersion,
    NotManaged,
    RootRequired,

    /// <summary>The file, which is the subject, has a pending edit. The detail tells how to discard it.</summary>
    PendingEdit,

    /// <summary>The proposed file has errors. The detail has one line for each.</summary>
    Invalid,

    Refused,

    /// <summary>The change would weaken the cluster, which its author has ruled out.</summary>
    Weaker,

    /// <summary>Another change came first.</summary>
    Conflict,

    /// <summary>The change may have been committed, or may be committed later.</summary>
    OutcomeUnknown,

    /// <summary>The version, which is the subject, is committed but was not active when the wait ended.</summary>
    NotActive,

    RotationStopped,
}

/// <summary>A failed edit or change. The message is a clause without a final period.</summary>
public sealed class ChangeException(ChangeError error, string detail, string subject = "", Exception? inner = null)
    : Exception(detail, inner)
{
    public ChangeError Error => error;

    /// <summary>The file, name or version that the error is about; otherwise empty.</summary>
    public string Subject => subject;
}
