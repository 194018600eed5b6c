using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.EarlierFormats;

/// <summary>Reads a member report of protocol versions 0 to 3. The fields that a version lacks keep their defaults.</summary>
internal static class EarlierReportReader
{
    public static MemberReport Read(NodeId node, ref StateReader reader)
    {
        var report = MemberReport.ReadKeeperAndDigest(node, ref reader);

        // Version 0 omits an empty list.
        if (!reader.IsComplete) report = report with { FailedProbes = reader.ReadStrings() };
        if (reader.ProtocolVersion < EarlierVersions.RestartLeases) return report;
        report = report with { Unmanaged = reader.ReadStrings(), IsAwaited = reader.ReadBoolean() };
        if (reader.ProtocolVersion < EarlierVersions.Fencing) return report;
        return report with
        {
            Capabilities = FencingOperationCodec.ReadCapabilities(ref reader),
            Watchdog = reader.ReadUInt32(),
            LocksWait = reader.ReadBoolean(),
            MayHave = reader.ReadStrings(),
        };
    }
}
