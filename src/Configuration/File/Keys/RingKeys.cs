using Membership.Links;
using Membership.Settings;
using Membership.Totem;
using static System.TimeSpan;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys under <c>timing</c> and <c>ring</c>.</summary>
internal static class RingKeys
{
    private static readonly TotemOptions TotemDefaults = new() { Nodes = new NodeTable([new NodeId(1)]), Self = new NodeId(1) };

    public static readonly KeySection Timing = new("timing",
    [
        ConfigurationKey.Derived("profile", static c => c.Timing.Profile),
        new(
            "token",
            Duration(FromMilliseconds(ConfigurationLimits.TokenTimeoutMinMs), FromMilliseconds(ConfigurationLimits.TokenTimeoutMaxMs)))
        {
            Meaning = "A new ring is formed if no token arrives for this long. Too low: every short delay changes the view. Too high: a "
                + "failed node is detected late.",
            Default = TimingConfiguration.Lan.TokenTimeout,
            Effective = static c => c.Timing.TokenTimeout,
        },
        new("consensus", Duration(FromMilliseconds(60), FromSeconds(120)))
        {
            Meaning = "Nodes that do not agree on the new membership within this time are excluded. Too low: slow nodes are excluded. Too "
                + "high: forming a view takes long.",
            DefaultText = "1.2 x `token`",
            RangeText = "1.2 x `token` to 120s",
            Effective = static c => c.Timing.ConsensusTimeout,
        },
        new("link_down", Duration(FromMilliseconds(30), FromSeconds(45)))
        {
            Meaning = "A silent link is marked down after this time. Too low: links flap. Too high: a link failure is detected late.",
            DefaultText = "0.6 x `token`",
            RangeText = "30ms to 0.75 x `token`",
            Effective = static c => c.Timing.LinkDownTimeout,
        },
        new("grace", Duration(Zero, FromHours(1)))
        {
            Meaning = "How long an absent node is not fenced and keeps its exclusive resources and primaries. Too low: "
                + "[disturbances](../guide/failures.md) cause fencing. Too high: those resources fail over late.",
            DefaultText = "2s with `fast`, 8s up to the `link_down` of `lan`, otherwise 4 x `link_down` and at least 20s",
            Effective = static c => c.Timing.Grace,
        },
    ]);

    public static readonly KeySection Ring = new("ring",
    [
        new("message_max", Size(1 * KiB, 16 * MiB))
        {
            Meaning = "The maximum message size. Larger messages are rejected. The cluster's own messages about resources are dropped if "
                + "they exceed it, so do not lower it to a few KiB if you have dozens of resources.",
            Default = TotemDefaults.MessageBytesMax,
            Effective = static c => c.Ring.MessageBytesMax,
        },
        new("queue", Size(64 * KiB, 256 * MiB))
        {
            Meaning = "The maximum amount of data that waits for the token. Too low: large messages wait until the queue is empty. A "
                + "higher value gains nothing else, because clients already wait when 1 MiB is queued (or `ring.visit`, if that is "
                + "larger).",
            Default = TotemDefaults.SendQueueBytesMax,
            RangeText = "64KiB to 256MiB; at least `message_max`",
            Effective = static c => c.Ring.QueueBytesMax,
        },
        new("window", Size(16 * KiB, 16 * MiB))
        {
            Meaning = "The amount that all members together may send in one token rotation. Too low: throughput falls. Too high: "
                + "receivers drop bursts and request retransmissions.",
            Default = TotemDefaults.FlowControlWindowBytes,
            Effective = static c => c.Ring.WindowBytes,
        },
        new("visit", Size(8 * KiB, 16 * MiB))
        {
            Meaning = "The amount that one member may send in one visit. Too low: a single sender is slow. Too high: the other members "
                + "wait longer for the token.",
            Default = TotemDefaults.BytesPerTokenVisitMax,
            RangeText = "8KiB to `window`",
            Effective = static c => c.Ring.VisitBytes,
        },
        new("post_token", Size(0, 16 * MiB))
        {
            Meaning = "The part of a visit's data that may be sent after the token is passed on (accelerated ring). 0 selects the classic "
                + "ring.",
            Default = TotemDefaults.PostTokenBytes,
            RangeText = "0B to `visit`",
            Effective = static c => c.Ring.PostTokenBytes,
        },
        new("window_frames", Number(1024, 1_048_576))
        {
            Meaning = "The maximum number of frames in flight. The trade-off is the same as for `window`.",
            Default = TotemDefaults.FramesInFlightMax,
            RangeText = "a power of two from 1024 to 1048576; at least 2 x `visit` / 512",
            Effective = static c => c.Ring.WindowFrames,
        },
    ]);
}
