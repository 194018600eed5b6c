using Membership.Distribution;
using Membership.Failover;
using Membership.Quorum;

namespace Membership.Virtual;

/// <summary>A simulated configuration file with the bundle that stands for it on the ring.</summary>
/// <remarks>
/// The quorum options and the resources each carry the version that last changed them, in a duration that has no noticeable effect. The
/// checker reads these stamps from the active configuration.
/// </remarks>
internal sealed record VirtualBundle(DesiredVersion Version, Bundle Bundle, QuorumOptions Options, IReadOnlyList<ResourceSpec> Resources)
{
    public static QuorumOptions Stamp(QuorumOptions options, ulong version) =>
        options with { LastManStandingWindow = Stamp(options.LastManStandingWindow, version) };

    public static ResourceSpec Stamp(ResourceSpec spec, ulong version) => spec with { FailbackAfter = Stamp(spec.FailbackAfter, version) };

    public static int ReadStamp(QuorumOptions options) => options.LastManStandingWindow.Milliseconds;

    public static int ReadStamp(IEnumerable<ResourceSpec> resources) => resources.Max(static spec => spec.FailbackAfter.Milliseconds);

    private static TimeSpan Stamp(TimeSpan duration, ulong version) =>
        duration + TimeSpan.FromMilliseconds((long)version - duration.Milliseconds);
}
