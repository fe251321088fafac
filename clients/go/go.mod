module catenary

go 1.27
