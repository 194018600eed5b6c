using Membership.Cli;
using Membership.Cli.Locks;
using Membership.Linux;

CoreFiles.Prevent();
if (args is [LockedCommandGuard.CommandName, var descriptor]) return LockedCommandGuard.Run(descriptor);

// The runtime reports the resolved executable, so the name of the symlink used to start it must come from the kernel.
// A file system tree without /proc has no such symlinks.
const string CommandLineFile = "/proc/self/cmdline";
var programName = File.Exists(CommandLineFile) ? File.ReadAllText(CommandLineFile).Split('\0')[0] : "mbr";
return await HeartbeatCommandEmulator.RunAsync(programName, args, CliHost.ForThisProcess(), CancellationToken.None);
