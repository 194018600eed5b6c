using Membership.Failover;

namespace Membership.Virtual;

/// <summary>The simulated operating system state of one run. It survives a keeper restart.</summary>
internal sealed class VirtualService(ResourceSpec spec, ulong number)
{
    public ResourceSpec Spec { get; set; } = spec;

    public ulong Number { get; set; } = number;

    /// <summary>The expiry count of the lease under which the service was started or last resumed; null before its start.</summary>
    public long? ExpiryCount { get; set; }

    public bool IsFrozen { get; set; }

    /// <summary>The process has been asked to stop.</summary>
    public bool IsTerminating { get; set; }

    /// <summary>The process survives a kill, so that only a power-off is certain to end it.</summary>
    public bool IsHung { get; set; }

    public override string ToString() => $"{Spec.Name} ({Number:x})";
}
