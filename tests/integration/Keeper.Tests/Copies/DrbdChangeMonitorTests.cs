using Membership.Keeper.Drbd;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Keeper.Tests.Copies;

public sealed class DrbdChangeMonitorTests : IDisposable
{
    private const string Connected = """
        version: 8.4.11 (api:1/proto:86-101)
         0: cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----
            ns:33054 nr:0 dw:36216 dr:33403 al:10 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:0
        """;

    private readonly string _file = Path.GetTempFileName();

    [Theory]
    [InlineData("cs:Connected", "cs:WFConnection", true)]
    [InlineData("ro:Primary", "ro:Secondary", true)]
    [InlineData("UpToDate C", "Diskless C", true)]
    [InlineData("UpToDate C", "UpToDate B", true)]
    [InlineData("ns:33054", "ns:40000", false)]
    public async Task Change_since_the_mark_ends_the_wait_at_once_unless_it_is_only_traffic(string before, string after, bool isNoticed)
    {
        await File.WriteAllTextAsync(_file, Connected);
        var monitor = new DrbdChangeMonitor(new FakeTimeProvider(), _file);
        monitor.Mark();

        await File.WriteAllTextAsync(_file, Connected.Replace(before, after, StringComparison.Ordinal));

        Assert.Equal(isNoticed, monitor.WaitAsync(isSteady: true, new CancellationToken(canceled: true)).IsCompletedSuccessfully);
    }

    public void Dispose() => File.Delete(_file);
}
