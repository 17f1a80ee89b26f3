# The least that the chart needs.
image: reprise:0.6.0
insecure: true
spread: none
