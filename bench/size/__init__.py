"""The servers, rows and page of the section `size`."""
