using Membership.Corosync.Cpg;
using Membership.Corosync.Ipc;

namespace Membership.Corosync.Tests;

public class CpgNameTests
{
    [Fact]
    public void Ordinary_name_stays_readable() => Assert.Equal("corosync/dlm:ls:a%00", new CpgName([.. "dlm:ls:a\0"u8]).Group);

    [Fact]
    public void Arbitrary_bytes_of_every_length_map_to_a_valid_group_and_back()
    {
        var random = new Random(1);
        for (var length = 0; length <= 128; length++)
        {
            var bytes = new byte[length];
            random.NextBytes(bytes);

            var group = new CpgName(bytes).Group;

            Assert.Matches("^[!-~]{1,255}$", group);
            Assert.Equal(bytes, CpgName.FromGroup(group)?.Bytes.ToArray());
        }
    }

    [Theory]
    [InlineData("orders")]
    [InlineData("corosync/%61")]
    [InlineData("corosync/%")]
    [InlineData("corosync/%%YQ==")]
    [InlineData("corosync/%%?")]
    public void Group_that_no_name_maps_to_is_hidden(string group) => Assert.Null(CpgName.FromGroup(group));

    [Theory]
    [InlineData(152, 129)]
    [InlineData(151, 1)]
    public void Overlong_or_truncated_name_is_malformed(int requestBytes, byte length)
    {
        var bytes = new byte[requestBytes];
        bytes[16] = length;

        Assert.Throws<InvalidDataException>(() =>
        {
            var request = new IpcReader(bytes);
            CpgName.Read(ref request);
        });
    }
}
