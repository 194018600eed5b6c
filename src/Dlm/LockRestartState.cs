namespace Membership.Dlm;

/// <summary>The progress of this daemon's restart announcement.</summary>
public enum LockRestartState
{
    /// <summary>No lock is reserved: there was no announcement, or the sessions hold nothing any more.</summary>
    NothingReserved,

    /// <summary>The announcement is not yet on the disks of enough nodes.</summary>
    Pending,

    /// <summary>Clients may be given the restart lease. A view change leads back to <see cref="Pending"/>.</summary>
    Stored,
}
