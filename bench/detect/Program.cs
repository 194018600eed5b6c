// Measures how fast a cluster of real daemons detects failures, and checks that packet loss and short pauses cause no false detections.
// Prints a Markdown table.
//
//   dotnet run -c Release --project bench/detect -- [--runs 50] [--look 60] [--only kill,cut,...] [--nodes 5] [--timing lan]
//
// Each node has two links. Two nodes continuously send 300 messages/s of 300 bytes. Requires root, iproute2 and nftables.
using Membership.Bench.Detect;
using Membership.Namespaces;

if (NamespaceTestRequirements.DescribeMissing() is { } missing)
{
    Console.Error.WriteLine($"detect: {missing}");
    return 77;
}

var options = DetectionBenchmarkOptions.Parse(args);
if (options is null)
{
    Console.Error.WriteLine(
        $"usage: detect [--runs N] [--look SECONDS] [--only {string.Join(',', FailureDetectionBenchmark.All.Keys)}] [--nodes N] [--timing "
        + $"lan|fast]");
    return 64;
}

Console.WriteLine(
    $"{options.Nodes} nodes, two links each, profile {options.Timing}, load 2 x {FailureDetectionBenchmark.LoadMessagesPerSecond} "
    + $"messages/s of {FailureDetectionBenchmark.LoadMessageBytes} bytes, {Environment.ProcessorCount} cores, {options.RunCount} runs");
Console.WriteLine();
Console.WriteLine("| measurement | runs | p50 | p99 | max | target | |");
Console.WriteLine("| --- | --- | --- | --- | --- | --- | --- |");
var failed = 0;
foreach (var name in options.SelectedMeasurements)
{
    try
    {
        await foreach (var row in FailureDetectionBenchmark.All[name](options))
        {
            Console.WriteLine(row.Text);
            if (!row.IsTargetMet) failed++;
        }
    }
    catch (Exception e)
    {
        Console.WriteLine($"| {name} | | | | | | aborted: {e.Message.ReplaceLineEndings(" ")} |");
        failed++;
    }
}

return failed == 0 ? 0 : 1;
