using Membership.Daemon.Problems;
using Membership.Daemon.Reports;
using Membership.Links;

namespace Membership.Daemon.Tests.Problems;

/// <summary>A member's problem list and reports, without a ring.</summary>
internal sealed class ReportingMember
{
    public ReportingMember(NodeId self, TimeProvider time)
    {
        Reports = new MemberReports(self, time);
        Registry = ProblemRegistry.Create(self, time, Reports);
    }

    public MemberReports Reports { get; }

    public ProblemRegistry Registry { get; }

    public byte[]? BuildReport(IEnumerable<Problem> detected)
    {
        Registry.Publish(detected);
        return Reports.Build();
    }
}
