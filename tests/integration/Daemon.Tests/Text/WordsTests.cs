using System.Text.RegularExpressions;
using Grpc.Core;
using Membership.Daemon.Infrastructure;
using Membership.Links;

namespace Membership.Daemon.Tests.Text;

public sealed partial class WordsTests
{
    [Fact]
    public void Each_status_has_its_word_and_a_made_up_one_is_unknown()
    {
        Assert.All(Enum.GetValues<StatusCode>(), status => Assert.Equal(status == StatusCode.OK ? "OK" : WordStart().Replace(status.ToString(), "_$0").ToUpperInvariant(), EnumNames.GetName(status)));
        Assert.Equal(("UNKNOWN", "UNKNOWN"), (EnumNames.GetName((StatusCode)17), EnumNames.GetName((StatusCode)(-1))));
    }

    [Fact]
    public void Each_reason_to_drop_has_a_word_of_its_own()
    {
        Assert.Equal(Enum.GetValues<DropReason>(), EnumNames.DropReasons.Select(drop => drop.Reason));
        Assert.Equal(EnumNames.DropReasons.Count, EnumNames.DropReasons.Select(drop => drop.Name).Distinct().Count());
        Assert.Contains(("bad_tag", DropReason.BadTag), EnumNames.DropReasons);
    }

    [GeneratedRegex("(?<!^)[A-Z]")]
    private static partial Regex WordStart();
}
