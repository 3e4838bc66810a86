# Sources and tests that are not yet in their folders' lists.
