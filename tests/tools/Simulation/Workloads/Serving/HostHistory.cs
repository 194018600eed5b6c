namespace Membership.Simulation.Workloads;

/// <summary>What has really happened to one host. A meeting is a quorate view of all nodes.</summary>
internal sealed class HostHistory
{
    public bool IsCut { get; set; }

    public bool IsStandby { get; set; }

    /// <summary>The daemon started after a departure or without a lease, and has not been quorate since.</summary>
    public bool HasJustResumed { get; set; }

    /// <summary>That start followed a boot or a departure, or the node is one of a pair.</summary>
    public bool MustMeetAll { get; set; }

    public long DaemonStartedAt { get; set; }

    public bool HasPausedSinceMeeting { get; set; }

    /// <summary>This daemon, or one that it continues without a pause, has been in a view of all nodes.</summary>
    public bool HasDaemonMetAll { get; set; }

    /// <summary>The host's last daemon with quorum announced its departure to other members.</summary>
    public bool LeftCleanly { get; set; }

    /// <summary>How often the host had been fenced when the whole cluster was stopped; null once its daemon has started again.</summary>
    public int? FencingsAtClusterStop { get; set; }

    /// <summary>The host ran the exclusive service when it last had quorum.</summary>
    public bool WasOwner { get; set; }

    /// <summary>Since the last meeting, the witness has voted for a ring without this host.</summary>
    public bool WitnessVotedWithout { get; set; }

    /// <summary>The witness has restarted since the last meeting.</summary>
    public bool WitnessHasRestarted { get; set; }

    /// <summary>Since the last meeting, this host has been primary in a view without some node, with or without quorum.</summary>
    public bool WasPrimaryApart { get; set; }

    /// <summary>Why a primary has run without waiting for this copy; null once it has waited for some time again.</summary>
    public Verdict? OutOfStep { get; set; }

    /// <summary>Since the last meeting, and before any restart of the witness, this host has acknowledged writes alone.</summary>
    public bool HasBeenSolePrimary { get; set; }

    /// <summary>The last time at which a primary did not wait for this copy.</summary>
    public long UnawaitedAt { get; set; }
}
