using System.Text.RegularExpressions;
using Grpc.Core;
using Membership.Daemon.Infrastructure;
using Membership.Links;

namespace Membership.Daemon.Tests.Text;

public sealed partial class EnumNamesTests
{
    [Fact]
    public void Each_grpc_status_has_its_canonical_name_and_undefined_values_are_UNKNOWN()
    {
        Assert.All(
            Enum.GetValues<StatusCode>(),
            status => Assert.Equal(
                status == StatusCode.OK ? "OK" : WordStart().Replace(status.ToString(), "_$0").ToUpperInvariant(),
                EnumNames.GetName(status)));
        Assert.Equal(("UNKNOWN", "UNKNOWN"), (EnumNames.GetName((StatusCode)17), EnumNames.GetName((StatusCode)(-1))));
    }

    [Fact]
    public void Each_packet_drop_reason_has_a_unique_name()
    {
        Assert.Equal(Enum.GetValues<DropReason>(), EnumNames.DropReasons.Select(drop => drop.Reason));
        Assert.Equal(EnumNames.DropReasons.Count, EnumNames.DropReasons.Select(drop => drop.Name).Distinct().Count());
        Assert.Contains(("bad_tag", DropReason.BadTag), EnumNames.DropReasons);
    }

    [GeneratedRegex("(?<!^)[A-Z]")]
    private static partial Regex WordStart();
}
